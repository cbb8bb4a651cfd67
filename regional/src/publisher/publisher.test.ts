/** The publisher with a real store: the number of rows that it publishes for changes in the region. */
import { FRESH } from "@patina/daemon/testing";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CURRENT_REPLICA, must, replicaStateOf, type RowWrite } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import {
  Publisher,
  type PublisherEffect,
  type PublisherInput,
  defaultPublisherConfig,
  type RegionView,
} from "@patina/publisher";
import { newDbId, newNodeId } from "@patina/system";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { DatabaseView } from "./database-view.ts";
import { SCHEMA_FILES } from "../tier.ts";

const schemaSql = SCHEMA_FILES.map((file) => readFileSync(file, "utf8"));
const WALL_MS = 1_800_000_000_000;
const APPS = 100;
const UPDATES = 100_000;
const BATCH = 1000;

let dir: string;
let database: ReplicatedDatabase;
let publisher: Publisher;
let nowMs: number;
let timers: { readonly atMs: number; readonly input: PublisherInput }[];
/** Effects that leave the region, and log messages. */
let told: PublisherEffect[];
let isAnswered: boolean;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-publisher-"));
  const cluster = { name: "iad", generation: 1 };
  database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster,
    node: newNodeId(),
    newDbId,
    schemaSql: schemaSql.join("\n"),
  });
  [nowMs, timers, told, isAnswered] = [0, [], [], true];
});

afterEach(() => {
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

function start(wrap: (view: RegionView) => RegionView = (view) => view): void {
  const view = wrap(
    new DatabaseView({
      nodeId: "a",
      apiUrl: "http://a",
      database,
      replica: replicaStateOf(CURRENT_REPLICA),
      freshness: FRESH,
      isContested: false,
      members: () => [],
    }),
  );
  publisher = new Publisher({ view, generation: 1, globals: 1, config: defaultPublisherConfig });
  step({ kind: "start" });
}

/** Simulates global agents whose sums always differ, and that accept everything at once if they answer. A test answers their audits. */
function step(input: PublisherInput): void {
  for (const effect of publisher.handle(input, { monotonicMs: nowMs, wallMs: WALL_MS + nowMs })) {
    if (effect.kind === "wake") {
      timers.push({ atMs: nowMs + effect.afterMs, input: { kind: "wake", timer: effect.timer } });
      continue;
    }
    told.push(effect);
    if (effect.kind === "send") step({ kind: isAnswered ? "sent" : "send-failed" });
    if (effect.kind === "read-sums") step({ kind: "sums", sums: { rows: 0, sums: [] } });
  }
}

function runFor(forMs: number): void {
  const endMs = nowMs + forMs;
  for (;;) {
    const next = timers.reduce((first, each, i) => (each.atMs < (timers[first]?.atMs ?? Infinity) ? i : first), -1);
    const [timer] = next < 0 || (timers[next]?.atMs ?? Infinity) > endMs ? [] : timers.splice(next, 1);
    if (timer === undefined) break;
    nowMs = timer.atMs;
    step(timer.input);
  }
  nowMs = endMs;
}

function write(rows: readonly RowWrite[]): void {
  const [outcome] = database.commit([{ kind: "rows", rows }], WALL_MS + nowMs);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  step({ kind: "touched", apps: outcome.rows.flatMap(({ app }) => app ?? []) });
}

const machine = (i: number, updatedMs: number, state = "started"): RowWrite => {
  return { table: "machines", values: { id: `m${i}`, app: `app-${i % APPS}`, state, updated_ms: BigInt(updatedMs) } };
};
const sentRows = (): number => told.reduce((sum, effect) => sum + (effect.kind === "send" ? effect.rows.length : 0), 0);

test("100,000 machine updates without a transition put nothing on the way to the global tier", () => {
  start();
  write(Array.from({ length: BATCH }, (_, i) => machine(i, 0)));
  runFor(5000);
  // A new publisher reports its apps with its first audit.
  step({ kind: "index", rows: [] });
  expect(sentRows()).toBe(APPS);
  told = [];
  for (let batch = 1; batch <= UPDATES / BATCH; batch++) {
    write(Array.from({ length: BATCH }, (_, i) => machine(i, batch)));
    runFor(100);
  }
  expect(database.read("SELECT count(*) FROM machines WHERE updated_ms = ?", [BigInt(UPDATES / BATCH)])).toEqual([
    [1000n],
  ]);
  expect(publisher.touchedCount).toBe(0);
  expect(told.filter(({ kind }) => kind !== "heartbeat" && !kind.startsWith("read-"))).toEqual([]);
  write([machine(0, 1, "stopped"), ...Array.from({ length: 9 }, (_, i) => machine((i + 1) * APPS, 1, "stopped"))]);
  runFor(100);
  expect(sentRows()).toBe(1); // All of the app's machines have stopped, which changes its class.
});

/** The publisher's view of a complete region, whose parts a test can change. */
function settled(view: RegionView): RegionView {
  return {
    nodeId: view.nodeId,
    api: view.api,
    mayPublish: true,
    definition: 1,
    voters: () => view.voters(),
    members: () => view.members(),
    apps: () => view.apps(),
    classOf: (app) => view.classOf(app),
    latestTimestampOf: (app) => view.latestTimestampOf(app),
    latestRegionTimestamp: () => view.latestRegionTimestamp(),
    hasGaps: () => view.hasGaps(),
  };
}

test("every published row is counted as a transition, a repair, or unanswered", () => {
  start();
  write([machine(0, 0), machine(1, 0)]); // The publisher sees them before it publishes, so its first audit reports them.
  runFor(5000);
  step({ kind: "index", rows: [] });
  expect(publisher.counts).toMatchObject({ transitions: 0, repaired: 2, published: 2, unanswered: 0 });
  isAnswered = false;
  write([machine(2, 1), machine(3, 1), machine(4, 1)]);
  runFor(100);
  expect(publisher.counts).toMatchObject({ transitions: 3, repaired: 2, published: 2, unanswered: 3, waiting: 3 });
  isAnswered = true;
  runFor(defaultPublisherConfig.retryMinMs);
  expect(publisher.counts).toMatchObject({ transitions: 3, repaired: 2, published: 5, unanswered: 3, waiting: 0 });
});

test("a publisher that loses sight of its region removes nothing, and reports it", () => {
  let isBlind = false;
  start((view) => ({
    ...settled(view),
    apps: () => (isBlind ? [] : view.apps()),
    classOf: (app) => (isBlind ? undefined : view.classOf(app)),
  }));
  write(Array.from({ length: APPS }, (_, i) => machine(i, 0)));
  runFor(2000);
  step({ kind: "index", rows: [] });
  expect(sentRows()).toBe(APPS);
  told = [];
  isBlind = true;
  step({ kind: "touched", apps: Array.from({ length: APPS }, (_, i) => `app-${i}`) });
  runFor(600_000);
  expect(sentRows()).toBe(0);
  expect(told).toContainEqual({ kind: "held", apps: APPS, of: APPS });
  isBlind = false;
  step({ kind: "touched", apps: Array.from({ length: APPS }, (_, i) => `app-${i}`) });
  runFor(1000);
  expect(told.findLast(({ kind }) => kind === "held")).toEqual({ kind: "held", apps: 0, of: APPS });
});

test("an audit reads only apps whose rows are wrong", () => {
  const asked: string[] = [];
  start((view) => ({
    ...settled(view),
    latestTimestampOf: (app) => {
      asked.push(app);
      return view.latestTimestampOf(app);
    },
  }));
  write(Array.from({ length: APPS }, (_, i) => machine(i, 0)));
  runFor(2000);
  step({ kind: "index", rows: [] });
  const rows = told.flatMap((effect) => (effect.kind === "send" ? effect.rows : []));
  const index = rows.map(({ app, class: cls, highWater }) => ({ app, class: cls, generation: 1, highWater }));
  expect(index.length).toBe(APPS);
  runFor(defaultPublisherConfig.auditMs);
  [asked.length, told] = [0, []];
  step({ kind: "index", rows: index });
  expect([asked, told]).toEqual([[], []]);
  runFor(defaultPublisherConfig.auditMs);
  const ghost = { app: "ghost", class: "serving", generation: 1, highWater: 1n } as const;
  step({
    kind: "index",
    rows: [...index.slice(2), { ...must(index[1], "a row"), class: "standby" }, ghost],
  });
  expect(asked).toEqual(["app-1", "ghost"]);
  expect(told).toContainEqual({ kind: "repair", missing: 2, ghosts: 1 });
});

test("rows sent after the index was requested are not repaired from its old content", () => {
  start();
  write(Array.from({ length: APPS }, (_, i) => machine(i, 0)));
  runFor(2000);
  step({ kind: "index", rows: [] });
  const rows = told.flatMap((effect) => (effect.kind === "send" ? effect.rows : []));
  const before = rows.map(({ app, class: cls, highWater }) => ({ app, class: cls, generation: 1, highWater }));
  runFor(defaultPublisherConfig.auditMs);
  expect(told).toContainEqual(expect.objectContaining({ kind: "read-index", to: 0 }));
  write([
    machine(0, 1, "stopped"),
    machine(APPS * 7 + 3, 1),
    { table: "machines", values: { id: "new", app: "new", state: "started" } },
  ]);
  runFor(200);
  expect(sentRows()).toBe(APPS + 2);
  told = [];
  step({ kind: "index", rows: before });
  expect(told).toEqual([]);
  runFor(defaultPublisherConfig.auditMs);
  step({ kind: "index", rows: before });
  expect(told).toContainEqual({ kind: "repair", missing: 2, ghosts: 0 });
});

const VIEW_OVER_JSON = `
-- @app app
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', state TEXT NOT NULL DEFAULT '{}');
CREATE VIEW app_placement AS
SELECT app, CASE WHEN max(json_extract(state, '$.up')) THEN 'serving' ELSE 'standby' END AS class FROM machines GROUP BY app;`;

describe("a region with its own definition of an app", () => {
  const put = (app: string, state: string): void => {
    write([{ table: "machines", values: { id: app, app, state } }]);
    runFor(100);
  };

  test("continues when the definition fails on a row: that app stays unchanged, also after a restart, and others change", () => {
    const other = join(dir, "json.db");
    database.close();
    database = new ReplicatedDatabase({
      path: other,
      cluster: { name: "iad", generation: 1 },
      node: newNodeId(),
      newDbId,
      schemaSql: VIEW_OVER_JSON,
    });
    start();
    runFor(2000);
    step({ kind: "index", rows: [] });
    put("a", '{"up":true}');
    put("b", '{"up":true}');
    told = [];
    put("a", "{");
    put("b", '{"up":false}');
    const sent = (): unknown[] =>
      told.flatMap((it) => (it.kind === "send" ? it.rows.map((row) => [row.app, row.class]) : []));
    expect(told).toContainEqual({ kind: "unreadable", app: "a" });
    expect(sent()).toEqual([["b", "standby"]]);
    const index = ["a", "b"].map(
      (app) => ({ app, class: app === "a" ? "serving" : "standby", generation: 1, highWater: 1n }) as const,
    );
    [timers, told] = [[], []];
    start();
    runFor(2000);
    step({ kind: "index", rows: index });
    runFor(60_000);
    expect(sent()).toEqual([]);
    put("a", '{"up":false}');
    expect(sent()).toEqual([["a", "standby"]]);
  });

  test("applies a new definition to existing apps at once", () => {
    start();
    write([machine(0, 0), machine(1, 0, "stopped")]);
    runFor(5000);
    step({ kind: "index", rows: [] });
    told = [];
    const sql = schemaSql.join("\n").replace("other.state = 'started'", "other.state = 'stopped'");
    write([must(database.schemas.plan(sql).write, "a change")]);
    runFor(2000);
    const rows = told.flatMap((effect) => (effect.kind === "send" ? effect.rows : []));
    expect(Object.fromEntries(rows.map((row) => [row.app, row.class]))).toEqual({
      "app-0": "standby",
      "app-1": "serving",
    });
  });
});

test("an app that the global tier would refuse is left out, and holds up no other", () => {
  start();
  const named = (id: string, app: string, deleted = false): RowWrite => ({
    table: "machines",
    values: { id, ...(deleted ? {} : { app, state: "started" }) },
    ...(deleted ? { deleted } : {}),
  });
  write([named("m1", ""), named("m2", "x".repeat(256)), named("m3", "good")]);
  runFor(5000);
  step({ kind: "index", rows: [] });
  const sent = told.flatMap((effect) => (effect.kind === "send" ? effect.rows.map(({ app }) => app) : []));
  expect(sent).toEqual(["good"]);
});

test("an app whose last machine was renamed is withdrawn by a restarted publisher, while a member is dead", () => {
  const wrap = (view: RegionView): RegionView => ({
    ...settled(view),
    voters: () => ["a", "b", "f"],
    members: () => [
      { nodeId: "b", state: "dead", api: "http://b" },
      { nodeId: "f", state: "alive", api: "http://f" }, // After "a" in the order of publishers.
    ],
  });
  start(wrap);
  const named = (app: string): RowWrite => ({ table: "machines", values: { id: "m", app, state: "started" } });
  write([named("old")]);
  runFor(5000);
  step({ kind: "index", rows: [] });
  const rows = told.flatMap((effect) => (effect.kind === "send" ? effect.rows : []));
  write([named("new")]);
  [timers, told] = [[], []];
  start(wrap);
  runFor(5000);
  step({ kind: "index", rows: rows.map((row) => ({ ...row, generation: 1 })) });
  const sent = told.flatMap((effect) => (effect.kind === "send" ? effect.rows : []));
  expect(sent.map(({ app, class: cls }) => [app, cls])).toEqual([
    ["new", "serving"],
    ["old", undefined],
  ]);
});
