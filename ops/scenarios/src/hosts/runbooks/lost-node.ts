/** A machine loses its disk, gets an empty one, and later the old one again. Another machine is gone for good. */
import { renameSync, rmSync } from "node:fs";
import { expectThat, until } from "@patina/testkit";
import type { Agent } from "../agent.js";
import { machinesOf, nodeOf, startMachine, waitUntilCovered, waitUntilEqual, waitUntilResolved } from "../data.js";
import { type Deployment, waitUntilReady } from "../deployment.js";
import type { Followed } from "../followed.js";
import { SPARE } from "../plan.js";

const DEAD_WITHIN_MS = 60_000;
const DATA = "/var/lib/patina/iad";

export const lostNode: Followed = {
  name: "lost-node",
  title: "an agent starts again with an empty disk, and with an old one",
  async follow({ deployment, page, say }) {
    const [first, lost] = [deployment.agent("iad", 0), deployment.agent("iad", 2)];
    await startMachine(first, "m-1", "hello");
    await startMachine(lost, "m-2", "hello");
    await waitUntilCovered(deployment, "iad");
    await lost.service.kill();
    renameSync(lost.host.path(DATA), lost.host.path("/old-disk"));
    await waitUntilDead(first);
    expectThat(/dead/.test(await page.next("members", { REGION: "iad" })), "the page's command shows the dead node");
    await startMachine(first, "m-3", "hello");
    say("a node is dead, and its disk is gone");

    lost.service.launch();
    await waitUntilReady(lost);
    await page.next("verify", { REGION: "iad" });
    expectThat((await machinesOf(lost, "hello")) === "m-1:1 m-2:1 m-3:1", "all rows are back");
    expectThat(lost.host.journal.includes("this node starts from a checkpoint"), "the log names the checkpoint");
    await waitUntilResolved(deployment, "hello", "fra");
    say("the node is back");

    await startMachine(lost, "m-4", "hello"); // The node has another database now.
    await lost.service.stop();
    rmSync(lost.host.path(DATA), { recursive: true });
    renameSync(lost.host.path("/old-disk"), lost.host.path(DATA));
    lost.service.launch();
    await waitUntilReady(lost);
    await waitUntilEqual(deployment.agents("iad"));
    expectThat((await machinesOf(lost, "hello")).includes("m-4:1"), "the old disk has the later rows");
    say("the old disk has returned, and has caught up");

    const node = await loseForGood(deployment, first);
    expectThat((await page.next("members evict", { REGION: "iad", NODE: node })).includes(node), "the node is evicted");
  },
};

async function waitUntilDead({ client }: Agent): Promise<void> {
  await until(
    "the other members notice the failure",
    async () => {
      const { members } = await client.request<{ members: { state: string }[] }>("/v1/members");
      return members.some(({ state }) => state === "dead");
    },
    DEAD_WITHIN_MS,
  );
}

/** A further machine joins and burns down. Returns its node. */
async function loseForGood(deployment: Deployment, witness: Agent): Promise<string> {
  const gone = await deployment.installNew(SPARE, "iad");
  gone.service.launch();
  await waitUntilReady(gone);
  await waitUntilEqual(deployment.agents("iad"));
  const node = await nodeOf(gone);
  await gone.service.kill();
  for (const path of [DATA, "/etc/patina"]) rmSync(gone.host.path(path), { recursive: true });
  deployment.remove("iad", gone);
  await waitUntilDead(witness);
  return node;
}
