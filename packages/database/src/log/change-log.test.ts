/**
 * The change log keeps what later versions have not overwritten, however large a version was and however often the log
 * is swept.
 */
import { type Change, must, Ranges, type RowWrite } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { SqliteStore } from "../replicated-database.js";
import { openStore, Scratch } from "../testing/scratch-database.js";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);";
const WALL = 1_790_000_000_000;
/** More keys than one log entry takes. */
const ROWS = 1000;
let scratch: Scratch;
let path: string;
let store: SqliteStore;

beforeEach(() => {
  scratch = new Scratch("log");
  path = scratch.newPath();
  store = openStore(path, 1, SCHEMA);
});

afterEach(() => {
  store.close();
  scratch.remove();
});

function write(n: number, count = ROWS): Change {
  const rows = Array.from({ length: count }, (_, i): RowWrite => ({
    table: "t",
    values: { id: `row ${i}`, n: BigInt(n) },
  }));
  const [outcome] = store.commit([{ kind: "rows", rows }], WALL + n);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

/** Applies all versions, as they are read back, to an empty peer. */
function expectWholeAtPeer(versions: number): void {
  store.close();
  store = openStore(path, 1, SCHEMA); // A store that was just opened has no recent changes in memory.
  const { changes, empty } = store.extract(store.origin, Ranges.of(1, versions), Infinity);
  const peer = openStore(scratch.newPath(), 2, SCHEMA);
  peer.apply(changes, [{ origin: store.origin, versions: empty }]);
  expect([peer.digest(), peer.holdings()]).toEqual([store.digest(), store.holdings()]);
  peer.close();
}

test("a version of many rows is read back complete", () => {
  write(1);
  expectWholeAtPeer(1);
});

test("a sweep drops overwritten keys and no others", () => {
  for (let n = 1; n <= 20; n++) write(n);
  const { version } = write(21, ROWS / 2 + 7); // Half of version 20 is overwritten.
  expect(store.maintain(10)).toBe(true);
  while (store.maintain(10)); // Less than one entry per slice.
  expect(store.read("SELECT sum(count) FROM _patina_log")).toEqual([[BigInt(ROWS)]]);
  expectWholeAtPeer(version);
});
