/** Every machine of a region is lost, and so are its checkpoints. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expectThat } from "@patina/testkit";
import { machinesOf, startMachine, waitUntilCovered, waitUntilEqual, waitUntilResolved } from "../data.js";
import type { Followed } from "../followed.js";

export const lostRegionAndCheckpoints: Followed = {
  name: "lost-region-and-checkpoints",
  title: "a region starts empty, and the global tier accepts it again",
  async follow({ deployment, page, say }) {
    const fra = { REGION: "fra" };
    const members = deployment.agents("fra");
    const first = deployment.agent("fra", 0);
    await startMachine(first, "a-1", "anew");
    await waitUntilCovered(deployment, "fra");
    // A region that was rolled back is no longer in its first generation, in which an empty region starts.
    const { status, stderr } = await deployment.patina("region", "rollback", "fra", "--to", "latest");
    expectThat(status === 0, stderr);
    await Promise.all(members.map(async ({ service }) => service.kill()));
    for (const { host } of members) rmSync(host.path("/var/lib/patina/fra"), { recursive: true });
    rmSync(join(deployment.volume, "v1/fra"), { recursive: true });
    say("the region has no disk and no checkpoint");

    expectThat((await page.next("checkpoint list", fra)).includes("(none)"), "there is no checkpoint");
    await deployment.start("fra");
    await startMachine(first, "a-2", "anew");
    await page.next("region readmit", fra);
    await waitUntilEqual(members);
    expectThat((await machinesOf(first, "anew")) === "a-2:1", "the region has what its workers wrote");
    await page.next("verify");
    await waitUntilResolved(deployment, "anew", "iad");
  },
};
