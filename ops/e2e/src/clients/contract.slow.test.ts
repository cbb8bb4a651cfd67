/** Every operation of both tiers answers as the OpenAPI document says, with no field that the document lacks. */
import { must } from "@patina/base";
import { type Answer, API, type Route } from "@patina/contract";
import type { Endpoint, Placement } from "@patina/client";
import { type Fleet, outputOf, succeeds, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, expectTypeOf, test } from "vitest";
import { type Asked, Documented } from "../testing/documented.ts";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";

const WITHIN_MS = 60_000;
const web = { path: { app: "web" } };
const machines = { path: { table: "machines" } };

let fleet: Fleet;
let worker: Documented;
let router: Documented;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
  await Promise.all(
    [fleet.host("global-1"), fleet.host("iad-1")].map(async (host) =>
      host.restart(host.role === "global" ? { "ui.enabled": true } : { "history.enabled": true }),
    ),
  );
  await fleet.machines.spread("web", 6, fleet.workers);
  await untilConsistent(fleet, WITHIN_MS);
  await until("the router lists all machines", async () => (await listed("global-1")) === 6, WITHIN_MS);
  [worker, router] = await Promise.all([Documented.at(fleet.host("iad-1")), Documented.at(fleet.host("global-1"))]);
});
afterAll(async () => fleet.stop());

async function listed(host: string): Promise<number | undefined> {
  return (await fleet.client(host).call(API.getEndpoints, web)).endpoints?.length;
}

/** For answers that depend on news from another agent. */
async function soon(at: Documented, route: Route, asked: Asked = {}): Promise<void> {
  await until(route.name, async () => succeeds(at.call(route, asked)), WITHIN_MS).catch(async () =>
    at.call(route, asked),
  );
}

test("the check finds a missing, a wrong and an unknown field", () => {
  const schema = { $ref: "#/components/schemas/Cluster" };
  const faults = [{ name: "a" }, { name: "a", generation: "1" }, { name: "a", generation: 1, more: 1 }];
  expect(faults.map((value) => worker.faultsOf(schema, value).length)).toEqual([1, 1, 1]);
  expect(worker.faultsOf(schema, { name: "a", generation: 1 })).toEqual([]);
});

test("the published client's types promise no more than the contract", () => {
  type Found = Omit<Answer<typeof API.getPlacement>, "result"> & { readonly result: "found" | "absent" };
  expectTypeOf<Found>().toExtend<Placement>();
  expectTypeOf<NonNullable<Found["endpoints"]>[number]>().toExtend<Endpoint>();
  // The client never sends these twice.
  expect([API.transact, API.putObjects, API.deleteObjects].filter((it) => it.isRepeatable)).toEqual([]);
});

test("rows, owners and the schema", async () => {
  const insert = "INSERT INTO machines (id, app, state) VALUES ('one', 'other', 'started')";
  await worker.call(API.transact, { body: [insert] });
  await worker.call(API.transact, { body: [insert], status: 400 });
  await worker.call(API.query, { body: ["SELECT id, ? FROM machines", [1.5]], query: { timeout: 30 } });
  await worker.call(API.getObject, { ...machines, query: { id: "one" } });
  const headers = { "if-match": must(worker.headers.get("etag") ?? undefined, "a tag") };
  await worker.call(API.putObjects, { ...machines, body: { id: "one", app: "other", worker: "iad-1" }, headers });
  const text = '{"id":"two","app":"other"}\n{"id":"three","nothing":1}\n';
  const { rejected } = await worker.call(API.putObjects, { ...machines, text, query: { on_error: "continue" } });
  expect(rejected).toHaveLength(1);
  await worker.call(API.deleteObjects, { ...machines, body: [{ id: "two" }] });
  await worker.call(API.handOff, { body: { table: "machines", key: "one", to: "iad-2" } });
  await worker.call(API.listHandoffs);
  const { sql } = await worker.call(API.getSchema);
  const wider = `${sql}\nCREATE TABLE spare (id TEXT NOT NULL PRIMARY KEY);`;
  await worker.call(API.applySchema, { body: wider, query: { plan: true } });
  await worker.call(API.applySchema, { body: wider });
  await worker.call(API.applySchema, { body: { sql, ignore: ["spare"] } });
  await soon(worker, API.dropHidden, { body: ["spare"] });
  await worker.call(API.getSchema);
  await worker.call(API.rewrite, {
    body: { generation: 1, table: "machines", columns: ["id"], stand_in: false, rows: [] },
  });
});

test("live queries and watches", async () => {
  const changing = (id: string, first: string, last: string) => async (line: object) => {
    if (first in line) await fleet.client("iad-1").transact([`INSERT INTO machines (id, app) VALUES ('${id}', 'web')`]);
    return last in line;
  };
  const body = "SELECT id FROM machines ORDER BY id";
  await worker.call(API.subscribe, {
    body,
    query: { marks: true, ordered: true },
    isLast: changing("a", "eoq", "change"),
  });
  const path = { id: must(worker.headers.get("corro-query-id") ?? undefined, "an id") };
  await worker.call(API.resumeSubscription, { path, query: { marks: true }, isLast: (line) => "mark" in line });
  await worker.call(API.resumeSubscription, {
    path,
    query: { from: 1e9, reset: true },
    isLast: (line) => "eoq" in line,
  });
  await worker.call(API.watchApp, { ...web, isLast: () => true });
  await worker.call(API.watchApp, { ...web, query: { everywhere: true }, isLast: changing("b", "snapshot", "region") });
  await router.call(API.watchApp, { ...web, query: { from: "other:1" }, isLast: (line) => "snapshot" in line });
  await worker.call(API.followCatalog, { isLast: (line) => "synced" in line });
});

test("what every agent answers", async () => {
  for (const at of [worker, router]) {
    const plain = [API.getDocument, API.getLiveness, API.getMetrics, API.listMembers, API.getFleet, API.listQuarantine];
    for (const route of [
      ...plain,
      API.retryQuarantine,
      API.scrub,
      API.listSalvage,
      API.listUnsavedRows,
      API.listCallers,
    ])
      await at.call(route);
    await soon(at, API.getReadiness);
    await at.call(API.discardQuarantined, { body: { origin: "0".repeat(48), version: 1 } });
    const { id } = await at.call(API.createToken, { body: { right: "read", apps: ["web"], expires_in_seconds: 600 } });
    await at.call(API.extendToken, { path: { id }, body: { expires_in_seconds: 6000 } });
    const joining = { id: "0".repeat(16), expires_ms: 1, networks: [], authority: "0".repeat(32) };
    await at.call(API.recordJoinToken, { body: joining });
    await at.call(API.listTokens);
    await at.call(API.revokeToken, { path: { id }, query: { issued: "keep" } });
    await at.call(API.revoke, { body: { id: "certificate:1234" } });
    await at.call(API.listRevocations);
    await at.call(API.reportEvent, { body: { action: "undo", subject: "test", outcome: "done" } });
    await at.call(API.listEvents, { query: { since: "1h", limit: 5 } });
    await at.call(API.listEvents, { query: { since: "soon" }, status: 400 });
    await at.call(API.getTimeline, { query: { since: "1h", limit: 5 } });
    await at.call(API.getTimeline, { query: { limit: 0 }, status: 400 });
    await at.call(API.getPendingRestore);
  }
  await worker.call(API.getDigest, { query: { buckets: "machines" } });
  await worker.call(API.repairBucket, { body: { table: "none", bucket: 1 }, status: 404 });
  await soon(worker, API.repairBucket, { body: { table: "machines", bucket: 1 } });
});

test("checkpoints", async () => {
  const { id } = await worker.call(API.createCheckpoint);
  const ofOne = [API.getCheckpoint, API.verifyCheckpoint, API.drillCheckpoint, API.countBeyondCheckpoint];
  for (const route of [...ofOne, API.previewRestore]) await worker.call(route, { path: { id } });
  await worker.call(API.checkRestore, { body: { checkpoint: id, bytes: 1 } });
  await worker.call(API.stageRestore, { body: { generation: 2, checkpoint: id } });
  await worker.call(API.discardRestoreStage, { path: { checkpoint: id } });
  await worker.call(API.listUnsavedRows);
  const ofAll = [API.listCheckpoints, API.listCheckpointNotes, API.probeStore, API.checkGeneration];
  await worker.call(API.stepStoreMove, { body: { step: "switch", store: fleet.checkpoints } });
  for (const wrong of [{ store: "" }, { store: fleet.checkpoints, key: "no key" }])
    await worker.call(API.stepStoreMove, { body: { step: "check", ...wrong }, status: 400 });
  for (const route of [...ofAll, API.listRestorePoints]) await worker.call(route);
  for (const route of [API.listRegionRestorePoints, API.previewRegionRestore])
    await soon(router, route, { path: { region: "iad", id } });
});

test("placements, with a machine that has moved and a worker that is drained", async () => {
  await outputOf(fleet.patina("move", "web-1", "--to", "fra-1"));
  await worker.call(API.getMove, { path: { id: "web-1" } });
  await worker.call(API.stepMove, { body: { kind: "take", id: "a" } });
  await worker.call(API.drainWorker, { path: { name: "iad-2" }, query: { wait_ms: 100 } });
  for (const at of [worker, router]) {
    await soon(at, API.getPlacement, { ...web, query: { everywhere: true, near: "fra" } });
    await soon(at, API.getPlacement, { path: { app: "none" }, status: 404 });
    await at.call(API.getPlacement, { ...web, query: { wait: "soon" }, status: 400 });
    await soon(at, API.getEndpoints, { ...web, query: { nearest: 2 } });
    await at.call(API.getShares, web);
    await at.call(API.getEndpoints, { ...web, headers: { "if-none-match": "*" }, status: 304 });
    await at.call(API.getEndpoints, { ...web, query: { regions: "none" }, status: 503 });
    await soon(at, API.listPrometheusTargets, { query: { app: "web" } });
    await soon(at, API.relayConsul, { query: { request: "/v1/catalog/services" } });
    for (const route of [API.getHistory, API.getPastMachines]) await at.call(route, web);
  }
  await worker.call(API.listInstances, { ...web, query: { limit: 1 } });
  await worker.call(API.explainInRegion, web);
  await router.call(API.explain, web);
  await router.call(API.query, { body: "SELECT id FROM machines", query: { scope: "all" } });
  await worker.call(API.query, { body: "SELECT id FROM machines", query: { scope: "all" }, status: 400 });
});

test("the tiers and the page", async () => {
  for (const route of [API.listRegionApps, API.getBorder, API.confirmWithdrawals]) await worker.call(route);
  await worker.call(API.getClusterReport, { query: { workers: true } });
  const ofMap = [API.listIndexedApps, API.getIndex, API.listRegions, API.listMapQuarantine, API.retryMapQuarantine];
  for (const route of [...ofMap, API.getSwitches, API.getRoot, API.getFleetOverview, API.getOverview])
    await router.call(route);
  await router.call({ ...API.getPageFile, path: "/ui/" });
  await router.call(API.setSwitches, { body: { features: ["hedge"] } });
  await router.call(API.listPlacements, { query: { region: "iad", withdrawn: true } });
  await router.call(API.sumPlacements, { query: { region: "iad", count: 4 } });
  await router.call(API.listPlacementParts, { query: { region: "iad", count: 2, wanted: "0.1" } });
  await router.call(API.getRegionOverview, { path: { region: "iad" } });
  await worker.call(API.listHurtApps);
  await worker.call(API.listEmptiedApps);
  await worker.call(API.getWorkerReport, { path: { name: "iad-2" } });
  await router.call(API.listAppHealth, { query: { limit: 5 } });
  await router.call(API.listAppHealth, { query: { limit: 0 }, status: 400 });
  await router.call(API.findWorkers, { query: { contains: "iad" } });
  await router.call(API.getWorkerOverview, { path: { region: "iad", name: "iad-2" } });
  await router.call(API.getWorkerOverview, { path: { region: "iad", name: "nosuch" }, status: 404 });
});

test("workers", async () => {
  const second = { path: { name: "iad-2" } };
  await worker.call(API.renewRegistrar, { path: { source: "file" }, body: {} });
  await worker.call(API.listWorkers, { query: { details: true } });
  const failure = { error: "cannot read its service files", seconds: 0 };
  await worker.call(API.reportUnreadableSource, { path: { source: "file" }, body: failure });
  await worker.call(API.reportUnreadableSource, { path: { source: "jobs" }, body: failure, status: 400 });
  await worker.call(API.listRegistrarSources);
  await worker.call(API.forgetRegistrar, { path: { source: "file" } });
  await worker.call(API.getWorker, { ...second, query: { apps: true } });
  for (const route of [API.awaitTransfer, API.resumeWorker, API.adoptMachines, API.removeFormerHosts])
    await worker.call(route, second);
  await worker.call(API.listNamesakeMachines);
  for (const route of [API.drainHost, API.resumeHost, API.drainRegion, API.getRegion, API.resumeRegion])
    await worker.call(route);
  await worker.call(API.setAutoRemove, { body: { after_seconds: 3600 } });
  const { self } = await fleet.client("iad-2").call(API.listMembers);
  await fleet.host("iad-2").stop();
  await soon(worker, API.evictMember, { path: { node: self.nodeId } });
  await worker.call(API.removeWorker, second);
});

test("local apps", async () => {
  for (const at of [worker, router]) {
    await at.call(API.changeLocalApps, { body: { add: ["web"] } });
    await at.call(API.getLocalApps);
    for (const route of [API.getPlacement, API.getEndpoints, API.getShares])
      expect(await at.call(route, { ...web, query: { near: "iad" } })).toMatchObject({ local: true });
    await at.call(API.changeLocalApps, { body: { remove: ["web"] } });
  }
});

test("operations that need another agent, or something that this fleet lacks, refuse with a problem document", async () => {
  const path = { table: "machines", bucket: 1, id: "none", region: "iad" };
  for (const route of [API.getBucket, API.introduceRouters, API.reportDoubts])
    await worker.call(route, { path, status: 403 });
  for (const route of [API.getSalvage, API.dismissSalvage]) await worker.call(route, { path, status: 404 });
  await worker.call(API.enrol, { text: "none", status: 503 });
  await worker.call(API.renew, { status: 503 });
  for (const route of [API.publish, API.heartbeat]) await router.call(route, { path, body: {}, status: 401 });
  await router.call(API.exchangeRevokedHosts, { body: { nodes: [] }, status: 403 });
  await router.call(API.retireRegion, { path, status: 400 });
});

test("the agents serve every route of the contract, and the tests above have called each", () => {
  const names = Object.keys(API).toSorted();
  const all = (of: (at: Documented) => Iterable<string>): string[] =>
    [...new Set([...of(worker), ...of(router)])].toSorted();
  expect(all((at) => at.operations.keys())).toEqual(names);
  expect(all((at) => [...at.answered, ...at.refused])).toEqual(names);
  expect(names.length - all((at) => at.answered).length).toBe(11);
});
