/** The index is emptied and fills again; then every global agent loses its disk. */
import { rmSync } from "node:fs";
import { expectThat } from "@patina/testkit";
import { startMachine, waitUntilCovered, waitUntilResolved } from "../data.js";
import type { Followed } from "../followed.js";

export const lostGlobalTier: Followed = {
  name: "lost-global-tier",
  title: "the index is rebuilt from the regions, and restored from a checkpoint",
  async follow({ deployment, page, say }) {
    await startMachine(deployment.agent("iad", 0), "g-1", "before");
    await waitUntilResolved(deployment, "before", "fra");
    expectThat(/global is generation \d/.test(await page.next("global rebuild")), "the tier begins anew");
    await waitUntilResolved(deployment, "before", "fra");
    say("the index is rebuilt");

    await waitUntilCovered(deployment, "global");
    const agents = deployment.agents("global");
    await Promise.all(agents.map(async ({ service }) => service.kill()));
    for (const { host } of agents) rmSync(host.path("/var/lib/patina/global"), { recursive: true });
    await startMachine(deployment.agent("fra", 0), "g-2", "meanwhile");
    expectThat(
      /global is restored from .* as generation \d/.test(await page.next("region restore --global")),
      "it is restored",
    );
    await deployment.start("global");
    await waitUntilResolved(deployment, "before", "fra");
    await waitUntilResolved(deployment, "meanwhile", "iad");
    await page.next("verify");
  },
};
