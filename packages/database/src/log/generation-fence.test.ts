/** After a restore, writes of the old generation that are not in the checkpoint stay out, whichever peer sends them. */
import { hlcFromMs, must, Ranges, type Write } from "@patina/base";
import { afterAll, expect, test } from "vitest";
import { adoptImage } from "../adopt-image.ts";
import { takeImage } from "../files/image.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');";
const WALL_MS = 1_790_000_000_000;
const scratch = new Scratch("closed");
afterAll(() => scratch.remove());

const put = (id: string, v: string): Write => ({ kind: "rows", rows: [{ table: "t", values: { id, v } }] });

function write(database: ReplicatedDatabase, wallMs: number, ...writes: readonly Write[]): void {
  for (const outcome of database.commit(writes, wallMs)) if (!outcome.ok) throw outcome.error;
}

/** A new generation that starts from the database at `path`, a minute later. */
async function restored(path: string, node = 9, image = scratch.newPath()): Promise<ReplicatedDatabase> {
  const { digest } = await takeImage(path, image);
  adoptImage(image, { cluster: "iad", digest, generation: 1, floor: hlcFromMs(WALL_MS + 60_000) });
  return openTestDatabase(image, node, SCHEMA);
}

const changesOf = (from: ReplicatedDatabase) =>
  from.extract(from.origin, Ranges.of(1, must(from.holdings().get(from.origin), "its own").head), Infinity).changes;

test("refuses versions of a known origin after the one in the checkpoint", async () => {
  const path = scratch.newPath();
  const old = openTestDatabase(path, 1, SCHEMA);
  write(old, WALL_MS, put("a", "good"));
  old.makeDurable();
  const begun = await restored(path);
  write(old, WALL_MS + 120_000, put("a", "poison"), put("b", "poison"));
  begun.apply(changesOf(old));
  expect(begun.read("SELECT id, v FROM t")).toEqual([["a", "good"]]);
  for (const database of [old, begun]) database.close();
});

test("accepts an unknown origin's changes only if they are stamped above the floor", async () => {
  const path = scratch.newPath();
  const old = openTestDatabase(path, 1, SCHEMA);
  write(old, WALL_MS, put("a", "good"));
  old.makeDurable();
  const begun = await restored(path);
  const [straggler, newcomer] = [
    openTestDatabase(scratch.newPath(), 2, SCHEMA),
    openTestDatabase(scratch.newPath(), 3, SCHEMA),
  ];
  write(straggler, WALL_MS + 1, put("a", "poison"));
  write(newcomer, WALL_MS + 120_000, put("c", "new"));
  begun.apply([...changesOf(straggler), ...changesOf(newcomer)]);
  expect(begun.read("SELECT id, v FROM t ORDER BY id")).toEqual([
    ["a", "good"],
    ["c", "new"],
  ]);
  for (const database of [old, begun, straggler, newcomer]) database.close();
});

test("accepts versions of this generation whose rows have older stamps, even when they are read back from rows", async () => {
  const path = scratch.newPath();
  const old = openTestDatabase(path, 1, SCHEMA);
  write(old, WALL_MS, put("a", "good"));
  old.makeDurable();
  const home = scratch.newPath();
  const [begun, newcomer, joiner] = [await restored(path, 9, home), await restored(path, 11), await restored(path, 12)];
  const stamp = { epoch: 0, hlc: hlcFromMs(WALL_MS + 5) }; // Before this generation began.
  write(begun, WALL_MS + 120_000, { kind: "rows", rows: [{ table: "t", values: { id: "b", v: "told" }, stamp }] });
  const image = scratch.newPath();
  begun.makeDurable();
  await takeImage(home, image);
  const peer = openTestDatabase(image, 10, SCHEMA); // A copy with the rows, but without the original bytes of any change.
  newcomer.apply(peer.extract(begun.origin, Ranges.of(1, 1), Infinity).changes);
  expect(newcomer.quarantinedCount()).toBe(0);
  expect(newcomer.digest()).toBe(begun.digest());
  joiner.join(peer.snapshot(undefined, 1 << 20).changes, new Map());
  expect([joiner.quarantinedCount(), joiner.digest()]).toEqual([0, begun.digest()]);
  for (const database of [old, begun, peer, newcomer, joiner]) database.close();
});
