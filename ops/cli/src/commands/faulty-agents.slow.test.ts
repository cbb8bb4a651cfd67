/** Commands stay right and quick beside a stale or silent agent. A small server sends each agent's answers. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import type { FleetAgent } from "@patina/operator";
import { FleetDir } from "@patina/provisioning";
import { expect, onTestFinished, test } from "vitest";
import { queryHistoryWithFallback } from "../steps/ask-journals.ts";
import { drainAndWaitIfAsked } from "../steps/draining.ts";
import { probeAgentState } from "./status/agents.ts";
import { gatherClusterStatus } from "./status/cluster.ts";
import { gatherFleetStatus } from "./status/fleet.ts";
import { findHostToRemove } from "./workers/host-to-remove.ts";
import { assertStopped } from "./workers/remove.ts";

const READY = {
  ready: true,
  reasons: [],
  notes: [],
  members: [],
  self: { meta: { api: "http://127.0.0.1" } },
  cut_off: false,
  count: 0,
};

/** The agent sends `body` on every route. Without a body, it never responds. */
async function startAgent(name: string, body?: object): Promise<FleetAgent> {
  const server = createServer((_, response) => {
    if (body !== undefined) response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { name, api: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

async function drainBeside(state: object): Promise<unknown> {
  const { api } = await startAgent("iad-1", state);
  const sendDrain = async () => ({ silent: { apis: [api], path: API.getRegion.path } });
  return drainAndWaitIfAsked(new PatinaClient(api), sendDrain, { wait: true, grace: 0, timeout: 1 });
}

test("a drain waits for a stale worker, unless its borrowed lists have the drain", async () => {
  await expect(drainBeside({ drained: false, borrowed_drain: true })).resolves.toBeDefined();
  await expect(drainBeside({ drained: false })).rejects.toThrow("still list the machines");
});

test("status counts the apps of a current worker, although a stale one comes first", async () => {
  const iad = [
    await startAgent("iad-1", { ...READY, impaired: true, count: 1 }),
    await startAgent("iad-2", { ...READY, count: 2 }),
  ];
  const probed = await Promise.all(iad.map(probeAgentState));
  const { figures } = await gatherClusterStatus({ regions: { iad }, global: [] }, "iad", probed);
  expect(figures).toMatchObject({ ready: 2, apps: 2 });
});

test("a history with gaps is requested again only from workers that respond", async () => {
  const agents = [await startAgent("iad-1", {}), await startAgent("iad-2"), await startAgent("iad-3", {})];
  const asked: string[] = [];
  const targets = { kind: "standalone", agents, what: "the fleet" } as const;
  const request = async ({ url }: PatinaClient): Promise<number> => asked.push(url);
  await queryHistoryWithFallback({ regions: { iad: agents }, global: [] }, request, () => false, targets);
  expect(asked).toEqual([agents[0]?.api, agents[2]?.api]);
});

test("a refused removal says what gossip reports, because the host may have just failed", () => {
  const host = { name: "iad-2", cluster: "iad", nodes: [], client: undefined, directoryEntry: undefined, machines: 1 };
  const remove = (): void =>
    assertStopped([{ ...host, isRunning: true, wasRemoved: false }], { dir: ".", output: "json" });
  expect(remove).toThrow("gossip still lists the agent of worker iad-2 as alive");
});

/** A router whose last heartbeat from `iad` has this age. */
async function startRouter(name: string, ageMs: number, apis: readonly string[] = []): Promise<FleetAgent> {
  return startAgent(name, {
    ...READY,
    regions: [{ region: "iad", grade: ageMs > 15_000 ? "stale" : "fresh", ageMs, apis }],
  });
}

test.for([
  { agesMs: [40_000, 2000], unheardMs: undefined },
  { agesMs: [40_000, 20_000, 30_000], unheardMs: 20_000 },
])("status goes by the latest of the routers' heartbeats, $agesMs ms old", async ({ agesMs, unheardMs }) => {
  const global = await Promise.all(agesMs.map(async (ageMs, n) => startRouter(`router-${n}`, ageMs)));
  const { statuses } = await gatherFleetStatus({ regions: { iad: [await startAgent("iad-1", READY)] }, global });
  expect(statuses.map(({ facts }) => [facts.cluster, facts.unheardMs])).toContainEqual(["iad", unheardMs]);
});

test("a stale router does not let a host be removed whose region runs out of reach", async () => {
  const path = mkdtempSync(join(tmpdir(), "patina-stale-router-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const dir = new FleetDir(join(path, "fleet"));
  const { api } = await startAgent("iad-1");
  const plan = await dir.init(["iad"], { locations: {} });
  dir.write({ ...plan, machines: [{ cluster: "iad", name: "iad-1", address: "127.0.0.1", api }] });
  const global = [await startRouter("router-1", 40_000, [api]), await startRouter("router-2", 2000, [api])];
  const found = findHostToRemove({ regions: { iad: [] }, global }, dir, "iad-1", { region: "iad" });
  await expect(found).rejects.toThrow("iad-1 may still be running");
});
