/** A recent change is served with the bytes that were applied, even if the version arrives again with other bytes. */
import { type Change, must, Ranges, type SqlValue } from "@patina/base";
import { afterAll, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const WALL = 1_790_000_000_000;
const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER CHECK (n < 10));";
const scratch = new Scratch("recent");
const open = (node: number, schema = SCHEMA): ReplicatedDatabase => openTestDatabase(scratch.newPath(), node, schema);
afterAll(() => scratch.remove());

function put(database: ReplicatedDatabase, id: string, n: bigint): Change {
  const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "t", values: { id, n } }] }], WALL);
  return must(outcome?.ok === true ? outcome.change : undefined, "a change");
}

/** The rows of a new member that received the first version from `store`. */
function rowsServed(database: ReplicatedDatabase, change: Change): SqlValue[][] {
  const { changes } = database.extract(change.origin, Ranges.of(1, 1), 1 << 20);
  const peer = open(9);
  peer.apply(changes);
  const rows = peer.read("SELECT id, n FROM t");
  peer.close();
  return rows;
}

test("a version that is held already is served as it was first applied", () => {
  const [writer, path] = [open(1), scratch.newPath()];
  const change = put(writer, "right", 1n);
  const other = put(open(3), "wrong", 2n);
  const reader = openTestDatabase(path, 2, SCHEMA);
  reader.apply([change]);
  reader.close();
  const again = openTestDatabase(path, 2, SCHEMA); // A reopened store has no recent changes.
  expect(again.apply([{ ...change, body: other.body }]).applied).toBe(0);
  expect(rowsServed(again, change)).toEqual([["right", 1n]]);
  again.close();
});

test("of two changes with one version in a batch, the applied one is served", () => {
  const change = put(open(1), "right", 1n);
  const reader = open(2);
  reader.apply([change, { ...change, body: put(open(3), "wrong", 2n).body }]);
  expect(rowsServed(reader, change)).toEqual([["right", 1n]]);
});
