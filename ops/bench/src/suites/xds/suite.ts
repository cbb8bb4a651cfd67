/** What 1,000 xDS clients cost one agent, and how soon Envoy in another region uses a pod that has become ready. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { missingPrograms } from "@patina/base/testing";
import { expectThat, Fleet, KUBERNETES_PROGRAMS, runInSandbox, until, whyNoSandbox, XdsClient } from "@patina/testkit";
import { type Figure, figure, unmeasured } from "../../report.ts";
import type { Suite } from "../suite.ts";

const POD_TO_ENVOY = fileURLToPath(new URL("./pod-to-envoy.child.ts", import.meta.url));
const MACHINES = 40;
const WITHIN_MS = 120_000;

export const xdsSuite: Suite = async ({ isQuick, dir }) => {
  const rounds = isQuick ? 3 : 15;
  return [...(await manyClients(isQuick ? 100 : 1000, rounds)), await podToEnvoy(rounds, dir)];
};

async function manyClients(count: number, rounds: number): Promise<Figure[]> {
  const fleet = await Fleet.start({
    hosts: { global: 1, iad: 1, fra: 1 },
    machines: MACHINES,
    settings: ({ xds }) => ({ "xds.address": xds, "checkpoint.schedule": "off" }),
  });
  const clients: XdsClient[] = [];
  try {
    const [router, token] = [fleet.host("global-1"), await fleet.token("global", "read")];
    const untilAllHave = async (lists: number): Promise<number> =>
      until("all clients have the list", () => clients.every(({ received }) => received.length >= lists), WITHIN_MS);
    const connect = async (upTo: number): Promise<number> => {
      while (clients.length < upTo)
        clients.push(
          await XdsClient.open(router.xds, { apps: ["web"], token, region: clients.length % 2 ? "iad" : "fra" }),
        );
      await untilAllHave(1);
      return router.rssBytes() / 2 ** 20;
    };
    const [withOne, withAll] = [await connect(1), await connect(count)];
    const [times, cpuBeforeMs] = [[] as number[], router.cpuMs()];
    while (times.length < rounds) {
      for (const { received } of clients) received.length = 0;
      const beganMs = performance.now();
      await fleet.machines.spread("web", 1, [fleet.host("iad-1")]);
      await untilAllHave(1);
      times.push(Math.max(...clients.map(({ receivedMs }) => receivedMs)) - beganMs);
    }
    return [
      figure({ name: "a router's memory with one xDS client", unit: "MiB", values: [withOne] }),
      figure({ name: `with ${count} clients, each on its own connection`, unit: "MiB", values: [withAll] }),
      figure({ name: `after ${rounds} changes`, unit: "MiB", values: [router.rssBytes() / 2 ** 20] }),
      figure({ name: `a new machine → all ${count} clients have it`, unit: "ms", values: times }),
      figure({
        name: "the router's processor time for a change",
        unit: "ms",
        values: [(router.cpuMs() - cpuBeforeMs) / rounds],
      }),
    ];
  } finally {
    for (const { close } of clients) close();
    await fleet.stop();
  }
}

/** Kubernetes refuses loopback addresses for pods, so this needs a network of its own. */
async function podToEnvoy(rounds: number, dir: string): Promise<Figure> {
  const name = "a pod is ready → Envoy in another region uses it";
  if (missingPrograms([...KUBERNETES_PROGRAMS, "envoy"]).length > 0 || whyNoSandbox() !== undefined)
    return unmeasured(`${name}: Kubernetes, Envoy or namespaces: absent`);
  const file = join(dir, "times.json");
  expectThat((await runInSandbox(POD_TO_ENVOY, [file, String(rounds)], false)) === 0, "the measurement has ended well");
  return figure({ name, unit: "ms", values: JSON.parse(readFileSync(file, "utf8")) as number[] });
}
