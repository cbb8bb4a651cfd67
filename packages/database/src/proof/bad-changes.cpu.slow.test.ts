/** Changes that cannot be applied, among others that can: in a batch from peers, in a snapshot, and in a checkpoint. */
import { type Change, must, type SqlValue } from "@patina/base";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { adoptImage } from "../adopt-image.ts";
import { takeDelta } from "../files/delta.ts";
import { takeImage } from "../files/image.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const WALL_MS = 1_790_000_000_000;
const LOOSE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER);";
const STRICT = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER CHECK (n < 10));";
const WRITERS = 2;
const scratch = new Scratch("bad-changes");
afterAll(() => scratch.remove());

type Damage = (body: Uint8Array) => Uint8Array;
const damage = fc.constantFrom<Damage>(
  () => new Uint8Array(0),
  () => Uint8Array.from([255, 255]),
  (body) => body.subarray(0, body.length - 1),
  (body) => Uint8Array.from([...body, 7]),
);
interface Item {
  readonly writer: number;
  /** 99 is refused by the readers' schema. */
  readonly n: bigint;
  readonly damage: Damage | undefined;
}
const item: fc.Arbitrary<Item> = fc.record({
  writer: fc.nat(WRITERS - 1),
  n: fc.constantFrom(1n, 2n, 99n),
  damage: fc.option(damage, { freq: 4, nil: undefined }),
});
const items = fc.array(item, { minLength: 1, maxLength: 25 });

const rows = (database: ReplicatedDatabase): SqlValue[][] => database.read("SELECT id, n FROM t ORDER BY id");

function put(database: ReplicatedDatabase, id: string, n: bigint): Change {
  const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "t", values: { id, n } }] }], WALL_MS);
  return must(outcome?.ok === true ? outcome.change : undefined, "a change");
}

/** Each item writes a row of its own. Returns the changes as they arrive, and the rows that a reader can have. */
function write(writers: readonly ReplicatedDatabase[], list: readonly Item[], prefix = "") {
  const changes: Change[] = [];
  const good: SqlValue[][] = [];
  list.forEach(({ writer, n, damage: damaged }, i) => {
    const id = `${prefix}${String(i).padStart(3, "0")}`;
    const change = put(must(writers[writer], "a writer"), id, n);
    changes.push(damaged === undefined ? change : { ...change, body: damaged(change.body) });
    if (damaged === undefined && n < 10n) good.push([id, n]);
  });
  return { changes, good };
}

function withStores(schemas: readonly string[], use: (stores: readonly ReplicatedDatabase[]) => void): void {
  const stores = schemas.map((schema, i) => openTestDatabase(scratch.newPath(), i + 1, schema));
  try {
    use(stores);
  } finally {
    for (const database of stores) database.close();
  }
}

const WITH_READER = [...Array<string>(WRITERS).fill(LOOSE), STRICT];

test("every change of a batch that can be applied is applied, and the others are listed with a reason until they are overwritten", async () => {
  const property = fc.property(items, (list) => {
    withStores(WITH_READER, (stores) => {
      const reader = must(stores.at(-1), "the reader");
      const { changes, good } = write(stores, list);
      const { applied, quarantined } = reader.apply(changes);
      expect(rows(reader)).toEqual(good);
      expect([applied, quarantined.length]).toEqual([list.length, list.length - good.length]);
      const listed = reader.quarantined(undefined, 100);
      expect(listed.length).toBe(quarantined.length);
      expect(listed.every(({ reason }) => reason !== "")).toBe(true);
      const next = put(must(stores[0], "a writer"), "next", 1n);
      expect(reader.apply([next]).quarantined).toEqual([]);
      for (const { origin, version } of listed) reader.discardQuarantined({ origin, version });
      expect(reader.comparableDigest()).toEqual(expect.any(String));
    });
  });
  await fc.assert(property, { numRuns: 25 });
});

test("a snapshot brings every row that this schema accepts", async () => {
  const property = fc.property(items, (list) => {
    withStores([LOOSE, STRICT], ([writer, reader]) => {
      const [from, to] = [must(writer, "a writer"), must(reader, "a reader")];
      const { good } = write(
        [from, from],
        list.map((it) => ({ ...it, damage: undefined })),
      );
      for (let after: Uint8Array | undefined, isFirst = true; isFirst || after !== undefined; isFirst = false) {
        const { changes, next } = from.snapshot(after, 50);
        to.join(changes, new Map());
        after = next;
      }
      expect(rows(to)).toEqual(good);
    });
  });
  await fc.assert(property, { numRuns: 20 });
});

test("a checkpoint of an agent with quarantined changes restores every other row", async () => {
  const property = fc.property(items, items, async (before, later) => {
    const path = scratch.newPath();
    const stores = WITH_READER.map((schema, i) =>
      openTestDatabase(i === WRITERS ? path : scratch.newPath(), i + 1, schema),
    );
    const reader = must(stores.at(-1), "the reader");
    try {
      reader.apply(write(stores, before).changes);
      reader.makeDurable();
      const [image, since] = [scratch.newPath(), reader.holdings()];
      const base = await takeImage(path, image);
      reader.apply(write(stores, later, "later-").changes);
      reader.makeDurable();
      const delta = takeDelta(path, since, `${image}-delta`);
      if (delta.kind !== "delta") throw new Error(delta.kind);
      const deltas = [{ path: `${image}-delta`, digest: delta.facts.digest }];
      adoptImage(image, { cluster: "iad", digest: base.digest, deltas, generation: 1 });
      const restored = openTestDatabase(image, 9, STRICT);
      expect([rows(restored), restored.quarantinedCount()]).toEqual([rows(reader), reader.quarantinedCount()]);
      restored.close();
    } finally {
      for (const database of stores) database.close();
    }
  });
  await fc.assert(property, { numRuns: 12 });
});
