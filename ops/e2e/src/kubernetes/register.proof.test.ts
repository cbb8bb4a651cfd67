/** `patina register --kubernetes` against a real API server and its controllers. A router's watch sees every list on the way. */
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import type { Endpoint } from "@patina/endpoints";
import { type Fleet, Kubernetes, KUBERNETES_PROGRAMS, type Service, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const [PODS, BATCH] = [1000, 50];
const LONG = { timeout: 600_000 };
const SOON = { timeout: 90_000, interval: 250 };

let fleet: Fleet;
let kubernetes: Kubernetes;
let registrar: Service;
/** By name, the address of each pod that is ready and not being deleted. */
const serving = new Map<string, string>();
let pods = 0;

const nameOf = ({ id }: Endpoint): string => id.replace("k8s/east/default/web/", "");

async function startPods(count: number): Promise<void> {
  const starting = Array.from({ length: count }, async () => {
    const n = ++pods;
    const [name, ip] = [`web-${n}`, `10.8.${n >> 8}.${n & 255}`];
    await kubernetes.addPod("web", name);
    await kubernetes.setPod(name, ip, true);
    serving.set(name, `${ip}:8080`);
  });
  await Promise.all(starting);
}

async function endpoints(): Promise<Endpoint[]> {
  const options = { accept: [404, 503] };
  const list = await fleet.client("global-1").request<{ endpoints?: Endpoint[] }>("/v1/apps/web/endpoints", options);
  return list.endpoints ?? [];
}

async function untilEqual(health = "passing"): Promise<void> {
  const listed = async () => (await endpoints()).map((it) => `${nameOf(it)} ${it.host}:${it.port} ${it.health}`).sort();
  await expect.poll(listed, SOON).toEqual([...serving].map((pod) => `${pod.join(" ")} ${health}`).sort());
}

const status = async (): Promise<string> => (await fleet.patina("status")).stdout;

/** The pods outlast ten minutes of silence, and not sixteen. */
async function expectOutlasting(): Promise<void> {
  // Without its API server, a registrar vouches for another minute.
  await expect.poll(status, { ...SOON, timeout: 180_000 }).toContain("cluster east, so they stay as last known");
  await fleet.skip({ seconds: 600 });
  await untilEqual();
  await fleet.skip({ seconds: 360 });
  await untilEqual("critical");
  // Findings lag behind the leases, and the next silence must not be confused with this one.
  await expect.poll(status, SOON).toContain("cluster east, so they count as unhealthy");
}

describe("the registrar of a cluster", needs(...KUBERNETES_PROGRAMS), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 3 });
    kubernetes = await Kubernetes.start(join(fleet.dir, "kubernetes"));
    await kubernetes.addService("web", 8080);
    registrar = await kubernetes.registrar(
      "east",
      fleet.workers.map(({ api }) => api),
      fleet.env,
    );
    registrar.launch();
    await startPods(PODS);
  }, LONG.timeout);

  afterAll(async () => {
    await registrar.kill();
    await kubernetes.stop();
    await fleet.stop();
  }, LONG.timeout);

  test("loses no serving pod while 1,000 roll, and the API server, it and its agent are killed", LONG, async () => {
    await untilEqual();
    let [listed, kept, lists] = [new Set<string>(), new Set(serving.keys()), 0];
    const lost = new Set<string>();
    const over = new AbortController();
    const watching = (async () => {
      for await (const event of fleet
        .client("global-1")
        .events("/v1/apps/web/watch", { timeoutMs: 0, signal: over.signal })) {
        const { endpoints: all } = (event["snapshot"] ?? event) as { endpoints?: Endpoint[] };
        if (all === undefined) continue;
        lists++;
        listed = new Set(all.map(nameOf));
        for (const name of kept) if (serving.has(name) && !listed.has(name)) lost.add(name);
      }
    })().then(
      () => "it has ended",
      () => (over.signal.aborted ? "stopped" : "it has failed"),
    );
    const faults: Record<number, () => Promise<unknown>> = {
      3: async () => kubernetes.apiServer.crash(),
      9: async () => registrar.crash(),
      14: async () => fleet.host("iad-1").kill(), // The first of its list.
    };
    const old = [...serving.keys()];
    for (let batch = 0; batch < PODS / BATCH; batch++) {
      const before = listed;
      await Promise.all([startPods(BATCH), faults[batch]?.()]);
      const ending = old.splice(0, BATCH);
      for (const name of ending) serving.delete(name);
      await Promise.all(ending.map(async (name) => kubernetes.deletePod(name)));
      // The newest rows may die with the killed agent, before any other has them.
      kept = new Set([...kept, ...[...before].filter((name) => listed.has(name))]);
      // Each fault meets a registrar that is at work, and the next one comes only after it has recovered.
      if (batch + 2 in faults) await untilEqual();
    }
    await untilEqual();
    await fleet.host("iad-1").start();
    await fleet.untilEqual("iad");
    await untilEqual();
    const rows = async () => (await fleet.client("iad-1").query("SELECT count(*) FROM machines")).rows;
    await expect.poll(rows, SOON).toEqual([[PODS]]);
    over.abort();
    console.log(`${lists} lists were checked, with ${kept.size} pods`);
    expect([[...lost], await watching, registrar.failures.length]).toEqual([[], "stopped", 1]);
    expect(registrar.log()).toContain("listing the EndpointSlices again");
  });

  test("follows a Service's weight once it has the right to read Services", LONG, async () => {
    const tags = async () => (await fleet.client("iad-1").query("SELECT DISTINCT tags FROM machines")).rows.join();
    const annotate = async (weight: string | null) =>
      kubernetes.call("PATCH", "/api/v1/namespaces/default/services/web", {
        metadata: { annotations: { "patina/weight": weight } },
      });
    await annotate("0.5");
    expect(registrar.log()).toContain("the annotation patina/weight is not read");
    const rules = [
      { apiGroups: ["", "discovery.k8s.io"], resources: ["services", "endpointslices"], verbs: ["list", "watch"] },
    ];
    await kubernetes.call("PATCH", "/apis/rbac.authorization.k8s.io/v1/clusterroles/east", { rules });
    await expect.poll(tags, { ...SOON, timeout: 180_000 }).toBe('["patina.weight=0.5"]');
    await annotate(null);
    await expect.poll(tags, SOON).toBe("");
  });

  test("has its pods stop passing long after it dies, also together with its agent", LONG, async () => {
    await registrar.kill();
    await expectOutlasting();
    registrar.launch(); // It begins with the first agent of its list.
    await untilEqual();
    await Promise.all([registrar.kill(), fleet.host("iad-1").kill()]);
    await expectOutlasting();
    registrar.launch();
    await untilEqual();
  });

  test("stops vouching, and deletes nothing, while the API server stays away", LONG, async () => {
    await kubernetes.apiServer.kill();
    await expectOutlasting();
    kubernetes.apiServer.launch();
    await untilEqual();
  });

  test("removes the pods of a Service that has lost its label", LONG, async () => {
    await kubernetes.call("PATCH", "/api/v1/namespaces/default/services/web", { metadata: { labels: null } });
    serving.clear();
    // After the API server's absence, its controllers may pause for minutes before they copy the change to the slices.
    const path = "/apis/discovery.k8s.io/v1/endpointslices?labelSelector=patina/app";
    const isUnlabelled = async (): Promise<boolean> =>
      (await kubernetes.call<{ items: unknown[] }>("GET", path)).items.length === 0;
    await until("the slices lose the label", isUnlabelled, LONG.timeout / 2);
    await untilEqual();
  });
});
