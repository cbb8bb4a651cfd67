/** One answer to a member that lacks versions takes bounded work, whatever the log holds. The work is counted at SQLite's statements. */
import { Ranges, type RowWrite } from "@patina/base";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { expect, onTestFinished, test, vi } from "vitest";
import { bodyRowCount } from "../rows/body-codec.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);";
const [LOOKUPS, LARGE] = [100, 300];
/** The row, its tombstone, a row of an unknown table, and its marks. */
const STATEMENTS_PER_ROW = 4;

type Version = readonly [firstRow: number, rows: number];
const times = (count: number, versionOf: (n: number) => Version): Version[] =>
  Array.from({ length: count }, (_, n) => versionOf(n));

const LOGS: Record<string, Version[]> = {
  "small versions before large ones": [...times(2100, (n) => [n, 1]), ...times(20, (n) => [3000 + n * LARGE, LARGE])],
  "large versions that are overwritten": times(30, () => [0, LARGE]),
  "small versions that are overwritten": times(3000, () => [0, 1]),
};

function countStatements(): () => number {
  const db = new Database(":memory:");
  const spy = vi.spyOn(Object.getPrototypeOf(db.prepare("SELECT 1")) as PreparedStatement, "get");
  db.close();
  onTestFinished(() => spy.mockRestore());
  return () => {
    const { length } = spy.mock.calls;
    spy.mockClear();
    return length;
  };
}

test.each(Object.keys(LOGS))("a copy of %s is read in short steps, and is whole", (name) => {
  const [scratch, versions] = [new Scratch("extract"), LOGS[name] ?? []];
  const [database, peer] = [
    openTestDatabase(scratch.newPath(), 1, SCHEMA),
    openTestDatabase(scratch.newPath(), 2, SCHEMA),
  ];
  onTestFinished(() => {
    for (const each of [database, peer]) each.close();
    scratch.remove();
  });
  const rowsOf = ([first, length]: Version, n: number): RowWrite[] =>
    Array.from({ length }, (_, i) => ({ table: "t", values: { id: `${first + i}`, n: BigInt(n) } }));
  database.commit(
    versions.map((it, n) => ({ kind: "rows", rows: rowsOf(it, n) })),
    1_790_000_000_000,
  );
  const [statementsSinceLast, steps] = [countStatements(), [] as number[]];
  for (let wanted = Ranges.of(1, versions.length); !wanted.isEmpty;) {
    statementsSinceLast();
    const { changes, empty } = database.extract(database.origin, wanted, 256 << 10, { left: LOOKUPS });
    steps.push(statementsSinceLast());
    peer.apply(changes, [{ origin: database.origin, versions: empty }], database.dependencies());
    wanted = wanted.subtract(empty).subtract(Ranges.from(changes.map(({ version }) => [version, version])));
  }
  expect(Math.max(...steps)).toBeGreaterThanOrEqual(LOOKUPS);
  expect(Math.max(...steps)).toBeLessThanOrEqual((LOOKUPS + LARGE) * STATEMENTS_PER_ROW);
  expect([peer.digest(), peer.holdings()]).toEqual([database.digest(), database.holdings()]);
});

test("a recent version is sent without the rows that have since been deleted", () => {
  const scratch = new Scratch("extract");
  const database = openTestDatabase(scratch.newPath(), 1, SCHEMA);
  onTestFinished(() => {
    database.close();
    scratch.remove();
  });
  const rowOf = (id: string): RowWrite => ({ table: "t", values: { id } });
  database.commit([{ kind: "rows", rows: [rowOf("kept"), rowOf("deleted")] }], 1000);
  database.commit([{ kind: "rows", rows: [{ ...rowOf("deleted"), deleted: true }] }], 2000);
  // Once the deletion has been forgotten, nothing would remove that row from the receiver.
  const { changes } = database.extract(database.origin, Ranges.of(1, 1), 256 << 10);
  expect(changes.map(({ body }) => bodyRowCount(body))).toEqual([1]);
});
