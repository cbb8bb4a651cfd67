/** Changes to orders, tokens and events that the restore command has not seen survive the switch. */
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { heldVersions, hlcFromMs, type RowWrite } from "@patina/base";
import { type Manifest, shortOrigin } from "@patina/checkpoint";
import { eventRow, ORDERS, prepareNextGeneration, queryImage, takeImage, TOKENS } from "@patina/database";
import { Database } from "@patina/sqlite";
import { newNodeId } from "@patina/system";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nodeOf, put, Rollbacks, without } from "../testing/rollbacks.ts";
import { carryOver } from "./carry-over.ts";
import { stampOf } from "./late-records.ts";
import { keepOwnFiles } from "./own-files.ts";

const DAY = 86_400_000;
/** The host whose directory stands for the restore command's database. */
const COMMAND = 9;

let region: Rollbacks;
let said: string[];
const say = (message: string): void => void said.push(message);

const token = (id: string): RowWrite => ({ table: TOKENS.table, values: { id, hash: id } });
const order = (worker: string, kind: string, isActive = true): RowWrite => ({
  table: ORDERS.table,
  values: { worker, kind, active: BigInt(isActive), detail: "", at: BigInt(region.nowMs + 1000) },
});
const drain = (worker: string): RowWrite => order(worker, "drain");
const resume = (worker: string): RowWrite => order(worker, "drain", false);
const recordsAt = (host: number): string[] =>
  queryImage(
    region.pathOf(host),
    `SELECT id FROM ${TOKENS.rows} UNION SELECT kind || ' ' || worker FROM ${ORDERS.rows} WHERE active
      UNION SELECT node FROM _patina_rows__patina_members WHERE node GLOB 'event/*' ORDER BY 1`,
  ).map(String);

/**
 * Does what the restore command does up to the commit: reads the first host, and restamps its records in a database that
 * lacks them. The result commits the restore.
 */
async function readRecords({ isOf070 = false, running = [1, 2], members = [] as string[] } = {}): Promise<
  () => Promise<void>
> {
  const read = (sql: string): RowWrite["values"][] => {
    const db = new Database(region.pathOf(1));
    const rows = db.prepare(sql).safeIntegers(true).all() as RowWrite["values"][];
    db.close();
    return rows;
  };
  const wallMs = (region.nowMs += 1000);
  const orders = read(`SELECT worker, kind, active, detail, min(at, ${wallMs}) AS at FROM ${ORDERS.rows}`);
  const tokens = read(`SELECT id, hash FROM ${TOKENS.rows}`);
  const state = { members: new Set(members), isCopy: false, events: [eventRow("event/restore", String(wallMs))] };
  region.at(COMMAND, () => undefined);
  prepareNextGeneration(region.pathOf(COMMAND), { ...state, orders, tokens, node: newNodeId(), wallMs });
  const copied = region.at(1, (database) => ({
    generation: 1,
    versions: Object.fromEntries(
      [...database.holdings()].map(([id, it]) => [shortOrigin(id), String(heldVersions(it))]),
    ),
    latest: String(database.highWater()),
  }));
  const initial: Manifest = await region.checkpointOf(COMMAND);
  return async () => region.rollBackTo(initial, { running: running.map(nodeOf), ...(!isOf070 && { copied }) });
}

async function rollBack(options?: Parameters<typeof readRecords>[0]): Promise<void> {
  const commit = await readRecords(options);
  await commit();
}

/** Switches both hosts, and returns their records once they have replicated. */
async function converge(): Promise<string[]> {
  for (const host of [1, 2]) await region.start(host, { say });
  region.replicate(1, 2);
  region.replicate(2, 1);
  expect(recordsAt(2)).toEqual(recordsAt(1));
  return recordsAt(1).filter((it) => it !== "event/restore");
}

/** Writes by a clock that is far ahead. */
function writeAhead(aheadMs: number, host: number, ...rows: RowWrite[]): void {
  region.nowMs += aheadMs;
  region.write(host, ...rows);
  region.nowMs -= aheadMs;
}

beforeEach(() => {
  [region, said] = [new Rollbacks(), []];
  region.write(1, put("a"), token("old"), drain("old"), order("", "local-app/old"));
  region.replicate(1, 2);
});
afterEach(() => region[Symbol.dispose]());

describe.each([
  { name: "this release", isOf070: false, aheadMs: 0 },
  { name: "0.7.0", isOf070: true, aheadMs: 0 },
  { name: "this release, after a wrong clock", isOf070: false, aheadMs: 365 * DAY },
  { name: "0.7.0, after a wrong clock", isOf070: true, aheadMs: 365 * DAY },
])("with the command of $name", ({ isOf070, aheadMs }) => {
  test("late additions and removals reach every agent, and the latest of conflicting changes wins", async () => {
    writeAhead(aheadMs, 1, put("mistake"));
    region.replicate(1, 2);
    const commit = await readRecords({ isOf070 });
    region.write(1, token("new"), without(token("old")), resume("old"), eventRow("event/new", "{}"));
    region.write(1, drain("resumed"), resume("drained"), token("brief"));
    region.replicate(1, 2);
    region.write(2, resume("resumed"), drain("drained"), without(token("brief")));
    await commit();
    region.write(1, order("", "local-app/old", false), order("", "local-app/new"), drain("contested"));
    region.replicate(1, 2);
    region.write(2, resume("contested"), drain("reversed"));
    // Timestamps that are far ahead only count writes. Without this one, the two hosts would tie.
    region.write(1, put("earlier"));
    region.write(1, resume("reversed"));
    expect(await converge()).toEqual(["drain drained", "event/new", "local-app/new ", "new"]);
    expect(region.at(1, (database) => database.highWater())).toBeLessThan(hlcFromMs(region.nowMs + 1000));
  });

  test("an agent that switches much later undoes no change of the new generation", async () => {
    writeAhead(aheadMs, 2, put("mistake"));
    region.replicate(2, 1);
    await rollBack({ isOf070 });
    region.write(2, drain("resumed"), drain("kept"), token("revoked"));
    region.replicate(2, 1);
    await region.start(1);
    region.write(1, resume("resumed"), without(token("revoked")));
    region.nowMs += 400 * DAY;
    expect(await converge()).toEqual(["drain kept", "drain old", "local-app/old ", "old"]);
  });
});

test("an agent that was down keeps what only it knew, but revives nothing that the others had ended", async () => {
  region.write(2, drain("only here"), drain("overruled"));
  region.write(1, without(token("old")), resume("old"), resume("overruled"));
  await rollBack({ running: [1] });
  await region.start(2);
  expect(recordsAt(2)).not.toContain("old");
  expect(await converge()).toEqual(["drain only here", "local-app/old "]);
});

test("without the command's versions, an agent that was down brings only revocations, and names the rest", async () => {
  writeAhead(DAY, 2, token("misdated"), token("revoked:host"), without(token("old")));
  await rollBack({ isOf070: true, running: [1] });
  region.nowMs += 2 * DAY;
  expect(await converge()).toEqual(["drain old", "local-app/old ", "revoked:host"]);
  expect(said).toContain("some changes to tokens, orders or events may be outdated, and stay only in the old database");
});

test("a token does not return once the new generation has forgotten its deletion", async () => {
  await rollBack();
  region.write(1, token("revoked"));
  region.replicate(1, 2);
  await region.start(1);
  region.write(1, without(token("revoked")));
  region.at(1, (database) => {
    const heads = new Map([...database.holdings()].map(([origin, { head }]) => [origin, head]));
    database.deletions.startPurge(heads, database.highWater() + 1n, database.highWater() + 1n);
    while (database.maintain(100));
  });
  await region.checkpointOf(1);
  await region.start(2);
  expect(recordsAt(2)).not.toContain("revoked");
});

test("a late removal of a worker deletes the rows and evicts the member that the restore has brought back", async () => {
  const rowOf = (worker: string): RowWrite => ({ table: "t", values: { id: worker, worker } });
  const member = { table: "_patina_members", values: { node: nodeOf(9), db: "9".repeat(16), evicted: 0n } };
  region.write(COMMAND, rowOf("w9"), put("other"), member);
  await rollBack({ members: [nodeOf(9)] });
  expect(region.at(COMMAND, ({ members }) => members.roster())).toContain(nodeOf(9));
  region.write(
    1,
    region.at(1, ({ orders }) => orders.buildWrite("w9", "removal", region.nowMs, [nodeOf(9)])),
  );
  await region.start(1);
  expect(queryImage(region.pathOf(1), "SELECT id FROM t")).toEqual([["other"]]);
  expect(region.at(1, ({ members }) => members.evicted())).toContain(nodeOf(9));
});

test("the new database is not written if nothing is late, or if the old one is unreadable", async () => {
  await rollBack();
  const image = join(region.dir, "state.db");
  await takeImage(region.pathOf(COMMAND), image);
  const record = undefined;
  const before = readFileSync(image);
  writeFileSync(region.pathOf(2), "not a database".repeat(100));
  for (const host of [1, 2]) await carryOver({ nodeDir: region.dirOf(host), record, nowMs: region.nowMs, say }, image);
  expect(readFileSync(image).equals(before)).toBe(true);
  expect(said).toEqual(["cannot read anything in the old database"]);
});

test("carried timestamps lie above the floor, keep their order, and are never in the future", async () => {
  const nowMs = Date.UTC(2027, 0, 1);
  const floor = hlcFromMs(nowMs - DAY);
  const near = (ms: number): fc.Arbitrary<bigint> => fc.bigInt(floor - hlcFromMs(ms), floor + hlcFromMs(ms));
  const timestamp = fc.oneof(near(200), near(DAY), near(nowMs - DAY));
  await fc.assert(
    fc.asyncProperty(timestamp, timestamp, fc.option(timestamp, { nil: undefined }), async (one, other, latestRead) => {
      const [early, late] = one < other ? [one, other] : [other, one];
      const [first, second] = [stampOf(early, floor, latestRead, nowMs), stampOf(late, floor, latestRead, nowMs)];
      expect([first > floor, second <= hlcFromMs(nowMs + 5000)]).toEqual([true, true]);
      expect(first <= second || late > hlcFromMs(nowMs)).toBe(true);
    }),
  );
});

test("the growing files are shared with what a killed agent had logged, also at a second attempt", async () => {
  const [from, to] = [region.dirOf(1), region.dirOf(2)];
  const running = new Database(join(region.dir, "running.db"));
  running.exec("PRAGMA journal_mode = WAL; CREATE TABLE t (id); INSERT INTO t VALUES ('logged')");
  for (const name of ["history.db", "followed.db"])
    for (const suffix of ["", "-wal"]) writeFileSync(join(from, name + suffix), readFileSync(running.name + suffix));
  running.close();
  await keepOwnFiles(from, to, say);
  await keepOwnFiles(from, to, say);
  for (const name of ["history.db", "followed.db"]) {
    expect(statSync(join(to, name)).ino).toBe(statSync(join(from, name)).ino);
    expect(existsSync(join(from, `${name}-wal`))).toBe(false);
    expect(queryImage(join(to, name), "SELECT id FROM t")).toEqual([["logged"]]);
  }
});
