/** The disk of a machine is copied to another one, with its certificate. Both agents accept writes before they meet. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { learnApi } from "@patina/fleet";
import { expectThat, until } from "@patina/testkit";
import { type Agent, install } from "../agent.js";
import { machinesOf, nodeOf, startMachine, waitUntilEqual } from "../data.js";
import { type Deployment, waitUntilReady } from "../deployment.js";
import type { Followed } from "../followed.js";
import { SPARE } from "../plan.js";

/** What the page promises. */
const DETECTED_WITHIN_MS = 30_000;
const SETTLED_WITHIN_MS = 60_000;
const CERTIFICATES = "/etc/patina/tls/iad";
const DATA = "/var/lib/patina/iad";

export const copiedNode: Followed = {
  name: "copied-node",
  title: "two agents run as one node, and the copy becomes a node of its own",
  async follow({ deployment, page, say }) {
    const [first, original] = [deployment.agent("iad", 0), deployment.agent("iad", 2)];
    const copy = await copyMachine(deployment, original);
    say("two agents run as one node, and both have accepted writes");

    await until(
      "the original detects the copy",
      async () => {
        const { code, reasons } = await original.client.request<Readiness>("/readyz", { accept: [503] });
        return code === "member-doubled" && reasons.join().includes(`${SPARE}:7946`);
      },
      DETECTED_WITHIN_MS,
    );
    expectThat(
      original.host.journal.includes("another agent, started later, runs with this node's id"),
      "the log says so",
    );
    say("the original has detected the copy");

    await copy.service.stop();
    await waitUntilReady(original);
    say("the original has taken over");

    rmSync(copy.host.path(DATA), { recursive: true });
    const issued = join(deployment.authority("iad"), "..", "copy");
    await page.next("tls issue", { AUTHORITY: deployment.authority("iad"), HOST: SPARE, MEMBER: issued });
    rmSync(copy.host.path(CERTIFICATES), { recursive: true });
    cpSync(issued, copy.host.path(CERTIFICATES), { recursive: true });
    copy.service.launch();
    await waitUntilReady(copy);
    expectThat((await nodeOf(copy)) !== (await nodeOf(original)), "the copy is another node now");
    deployment.add("iad", copy);
    await waitUntilEqual(deployment.agents("iad"));
    await page.next("verify", { REGION: "iad" });
    say("the copy is another node");

    const all = await machinesOf(first, "copied");
    expectThat(all === "c-1:1 c-2:1 c-3:1", `every row is there: ${all}`);
    await copy.service.stop();
    deployment.remove("iad", copy);
  },
};

/**
 * Takes an image of the machine's disk for another one. While the copy starts, the original is cut off, so that both accept
 * writes. The original also takes the newest checkpoint, with a row that no other member has yet.
 */
async function copyMachine(deployment: Deployment, original: Agent): Promise<Agent> {
  const { network } = deployment;
  const host = deployment.host(SPARE);
  await startMachine(original, "c-1", "copied");
  await waitUntilEqual(deployment.agents("iad"));
  await original.service.stop();
  for (const path of [CERTIFICATES, DATA]) cpSync(original.host.path(path), host.path(path), { recursive: true });
  original.service.launch();
  await waitUntilReady(original);
  // Until then, the original would write under a new id, and the two histories would not collide.
  await until(
    "all members know the original's versions",
    async () => {
      const metrics = await original.client.text("/metrics");
      return /^patina_stable_rounds [1-9]/m.test(metrics);
    },
    SETTLED_WITHIN_MS,
  );

  const others = deployment
    .agents("iad")
    .filter((agent) => agent !== original)
    .map((agent) => agent.host.port)
    .concat(host.port);
  network.cut([original.host.port], others);
  network.cut(others, [original.host.port]);
  await startMachine(original, "c-2", "copied");
  const copy = install(host, "iad");
  learnApi(copy.client.url, "iad");
  copy.service.launch();
  await waitUntilReady(copy);
  await startMachine(copy, "c-3", "copied");
  for (const { client } of [copy, original]) await client.request("/v1/checkpoints", { method: "POST" });
  network.heal();
  return copy;
}

interface Readiness {
  readonly code?: string;
  readonly reasons: readonly string[];
}
