/** What a starting agent does with its leases, their rows and its late writes after an operator's rollback. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, type RowWrite } from "@patina/base";
import { type Manifest, MemoryObjectStore, openGeneration, takeCheckpoint } from "@patina/checkpoint";
import { queryImage, ReplicatedDatabase, type SalvagedRow, takeImage } from "@patina/database";
import { newDbId } from "@patina/system";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { markLeftBehind } from "./restoring/left-behind-marker.ts";
import { prepareDataDir } from "./restoring/prepare-data-dir.ts";
import { timestampFloorOf } from "./restoring/restore-chains.ts";
import type { StartOptions } from "./restoring/start-options.ts";
import { watchRevertedLeases } from "./salvage/leases.ts";
import { SalvageFiles } from "./salvage/salvage-files.ts";
import { factsOfCheckpoint } from "./taking/facts.ts";
import { saveRowsNow } from "./testing/saved-rows.ts";

const tableSql = (name: string, more = ""): string => `-- @app app
-- @owner worker
CREATE TABLE ${name} (id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, address TEXT${more});
CREATE INDEX ${name}_app ON ${name} (app);\n`;
const nodeOf = (host: number): string => String(host).repeat(32);

let dir: string;
let nowMs: number;
let objects: MemoryObjectStore;
let schemaSql: string;
let checkpoint: Manifest;

const dirOf = (host: number): string => join(dir, String(host));
const pathOf = (host: number): string => join(dirOf(host), "state.db");
const machine = (id: string, more: RowWrite["values"] = {}): RowWrite => ({
  table: "machines",
  values: { id, app: "web", worker: "w1", address: "old", ...more },
});
const lease = (source: string, more: RowWrite["values"] = {}): RowWrite => ({
  table: "_patina_registrars",
  values: { worker: "w1", source, ...more },
});
const without = (row: RowWrite): RowWrite => ({ ...row, deleted: true });
const machines = (): string[] => queryImage(pathOf(1), "SELECT id, address FROM machines ORDER BY 1").map(String);

function at<T>(host: number, work: (database: ReplicatedDatabase) => T): T {
  mkdirSync(dirOf(host), { recursive: true });
  const identity = { cluster: { name: "iad", generation: 1 }, node: nodeOf(host), worker: `w${host}` };
  const database = new ReplicatedDatabase({ ...identity, path: pathOf(host), newDbId, schemaSql });
  try {
    return work(database);
  } finally {
    database.close();
  }
}

function write(host: number, ...rows: RowWrite[]): void {
  const [outcome] = at(host, (database) => database.commit([{ kind: "rows", rows }], (nowMs += 1000)));
  if (outcome?.ok === false) throw outcome.error;
}

async function checkpointOf(host: number): Promise<Manifest> {
  const path = join(dir, `image-${++nowMs}`);
  const taker = { node: nodeOf(host), origin: at(host, ({ origin }) => origin), version: "test" };
  const facts = factsOfCheckpoint(await takeImage(pathOf(host), path), taker, { level: "base", atMs: nowMs });
  return takeCheckpoint({ objects, cluster: "iad", path, facts });
}

async function rollBack(
  keepLeased: boolean,
  generation = 2,
  keepLeasedFrom: Record<string, number> = {},
): Promise<void> {
  const floor = String(timestampFloorOf(checkpoint, (nowMs += 1000)));
  const record = { generation, parent: generation - 1, reason: "test", by: "test", atMs: nowMs };
  await openGeneration(objects, "iad", { ...record, manifestId: checkpoint.id, floor, keepLeased, keepLeasedFrom });
}

async function start(host: number, more: Partial<StartOptions> = {}): Promise<void> {
  await switchOnly(host, more);
  saveRowsNow(dirOf(host));
}

async function switchOnly(host: number, more: Partial<StartOptions> = {}): Promise<void> {
  await prepareDataDir({
    objects,
    cluster: "iad",
    nodeDir: dirOf(host),
    bootstrap: true,
    say: () => undefined,
    ...more,
  });
}

/** Another agent switches first, writes these rows, and takes the checkpoint from which the first host will start. */
async function writeInNewGeneration(...rows: RowWrite[]): Promise<void> {
  await start(2);
  write(2, ...rows);
  await checkpointOf(2);
}

const REVERTED = ["w1/blog-2/plain,old", "w1/blog/changed,old", "w1/blog/dead,old", "w1/left/1,old"];
const KEPT = ["w1/blog-2/plain,old", "w1/blog/changed,new", "w1/blog/late,old", "w1/new/1,old"];

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "patina-leased-"));
  nowMs = Date.UTC(2026, 10, 24);
  objects = new MemoryObjectStore("leased", () => nowMs);
  schemaSql = tableSql("machines");
  const name = { table: "_patina_workers", values: { node: nodeOf(1), worker: "w1" } };
  write(1, name, lease("blog"), lease("left"), ...REVERTED.map((row) => machine(row.replace(",old", ""))));
  checkpoint = await checkpointOf(1);
  const changed = ["w1/blog/changed", "w1/blog-2/plain"].map((id) => machine(id, { address: "new" }));
  const deleted = [machine("w1/blog/dead"), machine("w1/left/1"), lease("left")].map(without);
  write(1, ...changed, ...deleted, machine("w1/blog/late"), lease("new", { lapsed: 1n }), machine("w1/new/1"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test("leases, their rows and their deletions are kept, and other rows are reverted", async () => {
  await rollBack(true);
  await start(1);
  expect(machines()).toEqual(KEPT);
  expect(at(1, ({ registrars }) => registrars.of("w1"))).toMatchObject([
    { source: "blog", isLapsed: false },
    { source: "new", isLapsed: true },
  ]);
  expect(existsSync(join(dirOf(1), "salvage.leased.ndjson"))).toBe(false);
});

test.each(["prepare", "sync", "quarantine", "publish", "done"])("the rows survive a stop before %s", async (step) => {
  await rollBack(true);
  const onProgress = ({ phase }: { phase: string }): void => {
    if (phase === step) throw new Error("interrupted");
  };
  await expect(start(1, { onProgress })).rejects.toThrow("interrupted");
  await start(1);
  expect(machines()).toEqual(KEPT);
});

test("a late agent keeps its rows, but overwrites no write of the new generation", async () => {
  await rollBack(true);
  await writeInNewGeneration({ ...machine("w1/blog/changed", { address: "newest" }), claim: true });
  await start(1, { bootstrap: false });
  expect(machines()).toEqual(KEPT.with(1, "w1/blog/changed,newest"));
});

test.each(["removed", "replaced"])("a host that was %s keeps nothing", async (how) => {
  const order = at(1, ({ orders }) =>
    how === "removed"
      ? orders.buildWrite("w1", "removal", nowMs, [nodeOf(1)])
      : orders.buildWrite("w1", `tenure/${nodeOf(3)}`, nowMs, [nowMs]),
  );
  await rollBack(true);
  await writeInNewGeneration(order);
  await start(1);
  expect(machines()).toEqual(REVERTED);
});

test("an agent that missed an earlier rollback does not bring its rows back", async () => {
  await rollBack(false);
  await rollBack(true, 3);
  await start(1);
  expect(machines()).toEqual(REVERTED);
});

test.each([
  ["keeps its rows if the record names it", { [nodeOf(1)]: 1 }, KEPT],
  ["keeps no rows if the record names another agent", { [nodeOf(2)]: 1 }, REVERTED],
  ["keeps no rows from before the generation that the record gives", { [nodeOf(1)]: 2 }, REVERTED],
])("an agent that skips overtaken rollbacks %s", async (_, keepLeasedFrom, expected) => {
  await rollBack(true);
  await rollBack(true, 3);
  await rollBack(true, 4, keepLeasedFrom);
  await start(1);
  expect(machines()).toEqual(expected);
});

test("an agent without its old database gets the checkpoint's rows", async () => {
  await rollBack(true);
  rmSync(dirOf(1), { recursive: true });
  await start(1);
  expect(machines()).toEqual(REVERTED);
});

test("pods are kept only by the agent that still holds their lease", async () => {
  for (const [name, boot] of Object.entries({ own: "w1", moved: "w1", other: "w2" }))
    write(1, lease(`k8s:${name}`, { worker: "", boot }), machine(`k8s/${name}/1`, { worker: "" }));
  await rollBack(true);
  await writeInNewGeneration(lease("k8s:moved", { worker: "", boot: "w2" }));
  await start(1);
  expect(machines()).toEqual(["k8s/own/1,old", ...KEPT]);
});

test("a machine that has left its lease for another worker does not return to its old address", async () => {
  write(1, machine("w1/blog/changed", { worker: "w2", address: "elsewhere" }));
  await rollBack(true);
  await start(1);
  expect(machines()).toEqual(KEPT.with(1, "w1/blog/changed,elsewhere"));
});

test("rows that do not fit the restored schema are saved and reported", async () => {
  schemaSql = tableSql("machines", ", zone TEXT") + tableSql("jobs");
  write(1, machine("w1/blog/late", { zone: "a" }), { ...machine("w1/blog/job"), table: "jobs" });
  await rollBack(true);
  await start(1);
  expect(machines()).toEqual(KEPT);
  const lines = readFileSync(join(dirOf(1), "salvage.leased.ndjson"), "utf8")
    .trim()
    .split("\n");
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { table: "jobs", values: { id: "w1/blog/job" } },
    { table: "machines", values: { id: "w1/blog/late", zone: "a" } },
  ]);
  expect(new SalvageFiles(dirOf(1), "iad", () => undefined).fault).toContain("salvage.leased.ndjson");
});

test.each(["repaired", "dismissed"])(
  "by default the rows are reverted, and reported until they are %s",
  async (end) => {
    await rollBack(false);
    await switchOnly(1);
    expect(machines()).toEqual(REVERTED);
    const finding = (): string | undefined => at(1, (database) => watchRevertedLeases(dirOf(1), database)());
    expect(finding()).toContain("leased to w1/blog, w1/left,");
    saveRowsNow(dirOf(1));
    expect(finding()).toContain("leased to w1/blog, w1/left,");
    write(1, lease("left", { lapsed: 1n }), machine("w1/blog/changed", { address: "new" }));
    expect(finding()).toContain("leased to w1/blog, and");
    const files = new SalvageFiles(dirOf(1), "iad", () => undefined);
    if (end === "repaired") write(1, without(machine("w1/blog/dead")));
    else await files.dismiss(must((await files.list())[0], "a salvage file").id);
    expect(finding()).toBeUndefined();
  },
);

describe("rows that the agent acknowledged after the commit", () => {
  const MINUTE = 60_000;
  const files = (): SalvageFiles => new SalvageFiles(dirOf(1), "iad", () => undefined);
  async function lateIds(): Promise<unknown[]> {
    const late = (await files().list()).find((file) => file.after_rollback !== undefined);
    const lines = late === undefined ? [] : readFileSync(late.path, "utf8").trim().split("\n");
    return lines.map((line) => (JSON.parse(line) as SalvagedRow).values["id"]);
  }
  /** Writes a row after this time, by a clock that is `aheadMs` ahead of the store's. */
  function writeAfter(ms: number, id: string, aheadMs = 0): void {
    nowMs += ms + aheadMs;
    write(1, machine(id));
    nowMs -= aheadMs;
  }
  beforeEach(() => writeFileSync(join(dirOf(1), "node.json"), JSON.stringify({ nodeId: nodeOf(1), boot: 1 })));

  test("are a problem if it was left behind, except for the leased rows that are kept", async () => {
    await rollBack(true);
    markLeftBehind(dirOf(1));
    write(1, machine("plain"), machine("w1/blog/after"), without(machine("w1/blog/changed")));
    await start(1);
    expect(await lateIds()).toEqual(["plain"]);
    expect(files().fault).toContain("salvage.late.ndjson");
    expect(files().reminder).toContain("--rollback 2");
  });

  test("exclude a leased row that was kept, and that its holder has changed before the rows were saved", async () => {
    await rollBack(true);
    markLeftBehind(dirOf(1));
    write(1, machine("plain"), machine("w1/blog/moves"), machine("w1/blog/ends"));
    await switchOnly(1);
    write(1, machine("w1/blog/moves", { address: "new" }), without(machine("w1/blog/ends")));
    saveRowsNow(dirOf(1));
    expect(await lateIds()).toEqual(["plain"]);
  });

  test("are a problem if it kept writing, counted from the first restore that it missed", async () => {
    await rollBack(false);
    writeAfter(0, "soon");
    writeAfter(3 * MINUTE, "later");
    await rollBack(false, 3);
    await start(1);
    expect(await lateIds()).toEqual(["soon", "later"]);
  });

  test("are the only saved rows if nothing else was reverted", async () => {
    checkpoint = await checkpointOf(1);
    await rollBack(false);
    writeAfter(3 * MINUTE, "later");
    await start(1);
    expect(await files().list()).toMatchObject([{ rollback: null, after_rollback: 2 }]);
  });

  test.each([0, 10 * MINUTE])("are ordinary if it soon heard, with a clock %i ms ahead", async (aheadMs) => {
    await rollBack(false);
    writeAfter(30_000, "busy", aheadMs);
    nowMs += 60 * MINUTE; // The host died in its turn.
    await start(1, { wallMs: () => nowMs + aheadMs });
    expect(files().fault).toBeUndefined();
  });

  test("are ordinary if an outage of the store delayed the commit", async () => {
    const record = { generation: 2, parent: 1, reason: "test", by: "test", atMs: nowMs, floor: "0" };
    writeAfter(4 * MINUTE, "busy");
    await openGeneration(objects, "iad", { ...record, manifestId: checkpoint.id });
    await start(1);
    expect(files().fault).toBeUndefined();
  });

  test("are not inferred from the timestamps of a clock that was wrong", async () => {
    writeAfter(0, "misdated", 60 * MINUTE);
    await rollBack(false);
    nowMs += 5 * MINUTE;
    await start(1);
    expect(files().fault).toBeUndefined();
  });
});
