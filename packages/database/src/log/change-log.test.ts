/**
 * The change log keeps what later versions have not overwritten, however large a version was and however often the log
 * is swept.
 */
import { type Change, must, Ranges, type RowWrite } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);";
const WALL = 1_790_000_000_000;
/** More keys than one log entry takes. */
const ROWS = 1000;
let scratch: Scratch;
let path: string;
let database: ReplicatedDatabase;

beforeEach(() => {
  scratch = new Scratch("log");
  path = scratch.newPath();
  database = openTestDatabase(path, 1, SCHEMA);
});

afterEach(() => {
  database.close();
  scratch.remove();
});

function write(n: number, count = ROWS): Change {
  const rows = Array.from({ length: count }, (_, i): RowWrite => ({
    table: "t",
    values: { id: `row ${i}`, n: BigInt(n) },
  }));
  const [outcome] = database.commit([{ kind: "rows", rows }], WALL + n);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

/** Applies all versions, as they are read back, to an empty peer. */
function expectWholeAtPeer(versions: number): void {
  database.close();
  database = openTestDatabase(path, 1, SCHEMA); // A store that was just opened has no recent changes in memory.
  const { changes, empty } = database.extract(database.origin, Ranges.of(1, versions), Infinity);
  const peer = openTestDatabase(scratch.newPath(), 2, SCHEMA);
  peer.apply(changes, [{ origin: database.origin, versions: empty }]);
  expect([peer.digest(), peer.holdings()]).toEqual([database.digest(), database.holdings()]);
  peer.close();
}

test("a version of many rows is read back complete", () => {
  write(1);
  expectWholeAtPeer(1);
});

test("a sweep drops overwritten keys and no others", () => {
  for (let n = 1; n <= 20; n++) write(n);
  const { version } = write(21, ROWS / 2 + 7); // Half of version 20 is overwritten.
  expect(database.maintain(10)).toBe(true);
  while (database.maintain(10)); // Less than one entry per slice.
  expect(database.read("SELECT sum(count) FROM _patina_log")).toEqual([[BigInt(ROWS)]]);
  expectWholeAtPeer(version);
});
