/** After a switch, a peer's leased machines stay as the previous agent knew them, until that peer's changes arrive. */
import { CURRENT_REPLICA, must, replicaStateOf, type RowWrite } from "@patina/base";
import { FRESH } from "@patina/daemon/testing";
import { WORKERS_TABLE_NAME } from "@patina/database";
import { defaultEndpointRules as rules, type RegistrarState } from "@patina/endpoints";
import type { AgentEvent } from "@patina/replication";
import { newNodeId, systemNow } from "@patina/system";
import { expect, onTestFinished, test } from "vitest";
import { openRegionStore } from "../testing/region-store.ts";
import { AppReader } from "./app-reader.ts";
import { LATE_CHANGES_MAX, LATE_STATE_SECONDS_MAX, LateLeases, type LateState } from "./late-leases.ts";
import { RegionAppStates } from "./region-app-states.ts";

const PEER = newNodeId();

const machine = (id: string, more = {}): RowWrite => ({
  table: "machines",
  values: { id, app: "web", worker: "iad-2", state: "started", address: "10.0.0.2:80", ...more },
});
const gone = (id: string): RowWrite => ({ table: "machines", values: { id }, deleted: true });
const lease = (source: string, report = ""): RowWrite => ({
  table: "_patina_registrars",
  values: { worker: "iad-2", source, lapsed: 0n, boot: "", report },
});

/** What the restore command has copied. */
const COPIED = [lease("file"), machine("iad-2/file/old"), machine("steady")];

function startAgent(before?: LateState, hasKeptLeasedRows = true) {
  const region = openRegionStore();
  const { database } = region;
  region.write(...COPIED, { table: WORKERS_TABLE_NAME, values: { node: PEER, worker: "iad-2" } });
  const now = { isSettling: true, isCaughtUp: false, leases: new Map<string, readonly RegistrarState[]>() };
  const listeners: ((event: AgentEvent) => void)[] = [];
  const daemon = {
    database,
    hasKeptLeasedRows,
    replica: replicaStateOf({ ...CURRENT_REPLICA, isSwitching: () => true, isSettling: () => now.isSettling }),
    freshness: FRESH,
    log: { warn: () => undefined },
    members: () => [],
    hasCaughtUpWith: (node: string) => node === PEER && now.isCaughtUp,
    onEvent: (listener: (event: AgentEvent) => void) => void listeners.push(listener),
  };
  const lateLeases = new LateLeases(daemon, { setLateLeases: (it) => (now.leases = new Map(it)) }, before);
  const availability = { reasonsToAvoid: () => ({ hosts: {} }), onChanged: () => undefined };
  const states = new RegionAppStates({ daemon, appReader: new AppReader(database), availability, lateLeases, rules });
  const announced: (string | undefined)[] = [];
  states.onChanged((app) => announced.push(app));
  onTestFinished(() => {
    for (const part of [lateLeases, states, region]) part.close();
  });
  const receive = (...rows: RowWrite[]): void => {
    const [outcome] = database.commit([{ kind: "rows", rows }], systemNow().wallMs);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
    for (const listener of listeners) listener({ kind: "changed", source: "remote", rows: outcome.rows });
  };
  const listed = (): unknown[] => must(states.replyOf("web").part, "a part").machines.map(({ id }) => id);
  return { now, lateLeases, receive, listed, announced };
}

/** Returns the state of an agent of the preceding generation that has received these writes after the copy. */
function stateAfter(...rows: RowWrite[]): LateState {
  const agent = startAgent();
  agent.receive(...rows);
  return { ...must(agent.lateLeases.handOver(), "a state"), generation: 0 };
}

const REPLACEMENT = [gone("iad-2/file/old"), machine("iad-2/file/new")];

test("a machine that was replaced after the copy does not return, but unleased changes are reverted", () => {
  const unleased = [machine("iad-2/other/bad"), machine("iad-2/file/foreign", { worker: "iad-3" }), gone("steady")];
  expect(startAgent(stateAfter(...REPLACEMENT, ...unleased)).listed()).toEqual(["iad-2/file/new", "steady"]);
});

test("a lease that was granted or changed after the copy counts, until the new generation has a write of it", () => {
  const agent = startAgent(stateAfter(lease("docker", "failing"), machine("iad-2/docker/a")));
  expect(agent.listed()).toContain("iad-2/docker/a");
  expect(agent.now.leases.get("iad-2")).toContainEqual(
    expect.objectContaining({ source: "docker", report: "failing" }),
  );
  agent.receive(lease("docker"));
  expect(agent.now.leases.size).toBe(0);
});

test("a write of the new generation wins at once, also if it moves the machine to another app", () => {
  const agent = startAgent(stateAfter(...REPLACEMENT));
  agent.receive(machine("iad-2/file/new", { app: "api" }));
  expect([agent.listed(), agent.announced]).toEqual([["steady"], ["web", "api"]]);
});

test("the state ends when the agent has settled and has caught up with the lease's worker", () => {
  const agent = startAgent(stateAfter(...REPLACEMENT));
  for (const [isSettling, isCaughtUp, isKept] of [
    [true, true, true],
    [false, false, true],
    [false, true, false],
  ]) {
    Object.assign(agent.now, { isSettling, isCaughtUp });
    agent.lateLeases.tick();
    expect(agent.listed().includes("iad-2/file/new")).toBe(isKept);
  }
  expect(agent.announced).toContain(undefined);
});

test("the state of a worker that never reconnects ends after the limit", () => {
  const agent = startAgent(stateAfter(...REPLACEMENT));
  for (let second = 1; second < LATE_STATE_SECONDS_MAX; second++) agent.lateLeases.tick();
  expect(agent.listed()).toContain("iad-2/file/new");
  agent.lateLeases.tick();
  expect(agent.listed()).toEqual(["iad-2/file/old", "steady"]);
});

test("the state is ignored if the restore, or one in between, may have reverted the leased rows", () => {
  const state = stateAfter(...REPLACEMENT);
  for (const agent of [startAgent(state, false), startAgent({ ...state, generation: -1 })])
    expect(agent.listed()).toEqual(["iad-2/file/old", "steady"]);
});

test("only the latest changes are remembered", () => {
  const ids = Array.from({ length: LATE_CHANGES_MAX + 1 }, (_, n) => `iad-2/file/${n}`);
  const { machines } = stateAfter(...ids.map((id) => machine(id)));
  expect(new Set(machines.keys())).toEqual(new Set(ids.slice(1)));
});
