/** Commands stay right and quick beside a stale or silent worker. A small server sends each agent's answers. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import type { FleetAgent } from "@patina/operator";
import { expect, onTestFinished, test } from "vitest";
import { queryHistoryWithFallback } from "../steps/ask-journals.js";
import { drainAndWaitIfAsked } from "../steps/draining.js";
import { probeAgentState } from "./status/agents.js";
import { gatherClusterStatus } from "./status/cluster.js";
import { assertStopped } from "./workers/remove.js";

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
  const self = { meta: { api: "http://127.0.0.1" } };
  const ready = { ready: true, reasons: [], notes: [], members: [], self, cut_off: false };
  const iad = [
    await startAgent("iad-1", { ...ready, impaired: true, count: 1 }),
    await startAgent("iad-2", { ...ready, count: 2 }),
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
