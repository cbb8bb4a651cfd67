/** `iad-2` has died at 10.0.0.50, where it ran the only machine of `payroll`. This agent is `iad-1`. */
import { CURRENT_REPLICA, must, replicaStateOf, type RowWrite } from "@patina/base";
import { defaultEndpointRules as rules, explainIfUnhealthy, listMachines } from "@patina/endpoints";
import type { Member } from "@patina/membership";
import type { AgentEvent } from "@patina/replication";
import { systemNow } from "@patina/system";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openRegionStore, type RegionStore } from "../testing/region-store.ts";
import { MachineAvailability } from "./machine-availability.ts";
import { machinesOf } from "./machines.ts";
import { WorkerLiveness } from "./worker-liveness.ts";

const PAYROLL = "10.0.0.50:8080";
let region: RegionStore;
let members: Map<string, Member>;
let listeners: ((event: AgentEvent) => void)[];
let availability: MachineAvailability;
/** The workers whose apps the readers were told to read again. */
let told: string[];

function startAgent(ownAddress = "10.0.0.1:7946", addressesAtLastStop = new Map<string, string>()): void {
  const { database } = region;
  listeners = [];
  const agent = {
    nodeId: database.owners.self.node,
    database,
    log: { debug: () => undefined, info: () => undefined, warn: () => undefined },
    now: systemNow,
    credentials: undefined,
    addressesAtLastStop,
    deadAtLastStop: new Set(addressesAtLastStop.keys()),
    isContested: false,
    hasCaughtUpWith: () => true,
    members: () => [...members.values()],
    onEvent: (listener: (event: AgentEvent) => void) => void listeners.push(listener),
    recheckMembers: () => undefined,
    replica: replicaStateOf(CURRENT_REPLICA),
  };
  const liveness = new WorkerLiveness(agent, {
    routerReports: { recentlySeenAgents: () => undefined },
    askHost: (_, onResult) => onResult("inconclusive"),
    savedDownNodes: { read: () => [], save: () => undefined },
    ownAddress,
  });
  availability = new MachineAvailability(agent, liveness, rules);
  availability.onChanged((workers = []) => told.push(...workers));
  liveness.start();
}

function nodeOf(host: string): string {
  return Buffer.from(host).toString("hex").padEnd(32, "0");
}

function emit(event: AgentEvent): void {
  for (const listener of listeners) listener(event);
}

function write(...rows: RowWrite[]): void {
  const outcome = must(region.database.commit([{ kind: "rows", rows }], systemNow().wallMs)[0], "an outcome");
  if (!outcome.ok) throw outcome.error;
  emit({ kind: "changed", rows: outcome.rows } as AgentEvent);
}

function see(worker: string, address: string, state: Member["state"], host = worker): void {
  const nodeId = nodeOf(host);
  const member = { nodeId, state, address, boot: 1, incarnation: 0, meta: { api: "" } };
  members.set(nodeId, member);
  const enlistment = { table: "_patina_members", values: { node: nodeId, db: "0".repeat(16), evicted: 0n } };
  write(enlistment, ...region.database.workers.buildNameWrites(nodeId, worker));
  emit({ kind: "member", member, previous: undefined });
}

function put(worker: string, app: string, address: string, state = "started"): void {
  write({ table: "machines", values: { id: `${app}-${worker}`, app, worker, address, state } });
}

function reportOn(app: string) {
  const { machines, ...details } = machinesOf(region.database, availability, app, { limit: 10 });
  return { region: "iad", instances: machines, ...details };
}

function listed(app: string, isLocal = false): string[] {
  told = [];
  const machines = listMachines([reportOn(app)], rules, undefined, undefined, isLocal);
  return machines.flatMap(({ id, isUsed }) => (isUsed ? id : []));
}

beforeEach(() => {
  [region, members, told] = [openRegionStore(), new Map<string, Member>(), []];
  region.write(...region.database.workers.buildNameWrites(region.database.owners.self.node, "iad-1"));
  startAgent();
  for (const n of [7, 8, 9]) see(`iad-${n}`, `10.0.0.${n}:7946`, "alive");
  put("iad-2", "payroll", PAYROLL);
  see("iad-2", "10.0.0.50:7946", "dead");
});

afterEach(() => region.close());

test("a dead worker's machines get no traffic while a worker of another name has its gossip address", () => {
  put("iad-2", "container", "10.9.0.4:80");
  expect([listed("container"), listed("payroll")]).toEqual([["container-iad-2"], ["payroll-iad-2"]]);
  see("iad-3", "10.0.0.50:7946", "alive");
  expect(told).toContain("iad-2");
  expect([listed("container"), listed("payroll"), listed("payroll", true)]).toEqual([[], [], []]);
  const report = reportOn("payroll");
  expect(explainIfUnhealthy(report, must(report.instances[0], "a row"), rules)).toContain("belongs to iad-3 now");

  see("iad-3", "10.0.0.50:7946", "left");
  expect(listed("payroll")).toEqual([]);
  see("iad-2", "10.0.0.51:7946", "alive");
  expect(listed("payroll")).toEqual(["payroll-iad-2"]);
});

test("of two dead workers with one gossip address, only the later one fails open", () => {
  const recordDeath = (host: string): void =>
    write({ table: "_patina_members", values: { node: `${nodeOf(host)}/gone`, db: "dead", evicted: 1n } });
  recordDeath("iad-2");
  see("iad-3", "10.0.0.50:7946", "alive");
  put("iad-3", "wiki", PAYROLL);
  recordDeath("iad-3");
  see("iad-3", "10.0.0.50:7946", "dead");
  expect([listed("payroll"), listed("wiki")]).toEqual([[], ["wiki-iad-3"]]);
});

test("an agent that does not know the field `reused` leaves the machine out too", () => {
  see("iad-3", "10.0.0.50:7946", "alive");
  const report = reportOn("payroll");
  const { reused, ...out } = must(report.out, "reasons");
  expect(reused).toEqual({ "iad-2": { "payroll-iad-2": "iad-3" } });
  expect(listMachines([{ ...report, out }], rules)).toMatchObject([{ isUsed: false }]);
});

test("a restarted agent remembers the dead worker's address, and may have it itself", () => {
  members.delete(nodeOf("iad-2"));
  startAgent("10.0.0.50:7946", new Map([[nodeOf("iad-2"), "10.0.0.50:7946"]]));
  expect(reportOn("payroll").out?.reused).toEqual({ "iad-2": { "payroll-iad-2": "iad-1" } });
});

test("a worker at another gossip port takes over only the ports at which it runs other apps", () => {
  expect(listed("payroll")).toEqual(["payroll-iad-2"]);
  see("iad-3", "10.0.0.50:7000", "alive");
  put("iad-3", "wiki", "10.0.0.50:8081");
  expect(listed("payroll")).toEqual(["payroll-iad-2"]);
  put("iad-9", "web", "10.0.0.9:80");
  expect(told).toEqual([]);

  put("iad-3", "blog", PAYROLL);
  expect([told, listed("payroll")]).toEqual([["iad-2"], []]);
  put("iad-3", "blog", PAYROLL, "stopped");
  expect([told, listed("payroll")]).toEqual([["iad-2"], ["payroll-iad-2"]]);
});

test("readers are told when a worker that already has its rows turns up at the address", () => {
  put("iad-3", "wiki", PAYROLL);
  expect(listed("payroll")).toEqual(["payroll-iad-2"]);
  see("iad-3", "10.0.0.50:7000", "alive");
  expect([told.includes("iad-2"), listed("payroll")]).toEqual([true, []]);
});

test("a server that its own worker registers under both names is still the app's", () => {
  see("iad-3", "10.0.0.50:7000", "alive");
  put("iad-3", "wiki", PAYROLL);
  put("iad-3", "payroll", PAYROLL);
  expect(reportOn("payroll").out).toBeUndefined();
});

test("an external service keeps failing open, under any name and after its workers were replaced", () => {
  const external = "db.example.com:5432";
  put("iad-2", "db", external);
  put("iad-9", "reports", external);
  expect(listed("db")).toEqual(["db-iad-2"]);

  put("iad-4", "db", external);
  see("iad-4", "10.0.0.4:7946", "dead");
  see("iad-3", "10.0.0.50:7946", "alive");
  see("iad-5", "10.0.0.4:7946", "alive");
  expect(listed("db")).toEqual(["db-iad-2", "db-iad-4"]);
});

test("if two dead hosts have had the worker's name, only the replaced one's address is left out", () => {
  see("iad-2", "10.0.0.60:7946", "dead", "second-host");
  put("iad-2", "wiki", "10.0.0.60:80");
  see("iad-3", "10.0.0.50:7946", "alive");
  expect([listed("payroll"), listed("wiki")]).toEqual([[], ["wiki-iad-2"]]);
});
