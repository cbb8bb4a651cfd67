/** Every machine of a region is lost. One disk returns, with data that is older than the restored checkpoint's generation. */
import { rmSync } from "node:fs";
import { expectThat } from "@patina/testkit";
import { digestOf, machinesOf, startMachine, waitUntilCovered, waitUntilEqual, waitUntilResolved } from "../data.js";
import type { Followed } from "../followed.js";

export const lostRegion: Followed = {
  name: "lost-region",
  title: "a region starts again from its newest checkpoint",
  async follow({ deployment, page, say }) {
    const members = deployment.agents("fra");
    const [first, second] = [deployment.agent("fra", 0), deployment.agent("fra", 1)];
    await startMachine(first, "r-1", "back");
    await waitUntilEqual(members);
    await waitUntilCovered(deployment, "fra");
    const before = await digestOf(first);
    await Promise.all(members.map(async ({ service }) => service.kill()));
    for (const { host } of members) rmSync(host.path("/var/lib/patina/fra"), { recursive: true });
    await deployment.start("fra");
    await page.next("verify");
    expectThat((await digestOf(first)) === before, "the agents have restored themselves");
    say("all disks were lost, and the agents have restored themselves");

    await Promise.all(members.map(async ({ service }) => service.kill()));
    rmSync(first.host.path("/var/lib/patina/fra"), { recursive: true });
    say("no agent of the region runs, and a disk is gone");

    const fra = { REGION: "fra" };
    expectThat((await page.next("region restore", fra)).includes("generation"), "the plan names the generation");
    const told = await page.next("region restore", fra);
    expectThat(/restored from .* as generation \d/.test(told), `the region is restored: ${told}`);
    say("the checkpoint is restored");

    await deployment.start("fra");
    await waitUntilEqual(members);
    expectThat((await digestOf(first)) === before, "all data of the checkpoint is back");
    expectThat((await machinesOf(second, "back")) === "r-1:1", "rows are back");
    expectThat(
      second.host.journal.includes("this node's data belongs to a generation that has ended"),
      "the old disk is replaced",
    );
    await page.next("verify");
    await waitUntilResolved(deployment, "back", "iad");
  },
};
