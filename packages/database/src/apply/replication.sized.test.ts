/**
 * Random writes on three stores, exchanged in random order with duplicates: each row is that of the greatest stamp
 * held.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Change, heldVersions, holds, must, Ranges, type SqlValue, type Write } from "@patina/base";
import { Database } from "@patina/sqlite";
import * as fc from "fast-check";
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { tableOf } from "../tables/layout.ts";
import { decodeBody } from "../rows/body-codec.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { decodeState } from "../rows/state-codec.ts";
import { parseSchema } from "../tables/schema.ts";
import { scrub } from "../check/scrub.ts";
import { ReplicatedDatabase } from "../replicated-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '', n INTEGER);";
const TABLE = tableOf(must(parseSchema(SCHEMA).tables[0], "a table"));
const WALL = 1_790_000_000_000;
const NODES = 3;

const key = fc.constantFrom("a", "b", "c", "d");
const sql = (text: string, ...params: SqlValue[]): Write => {
  return { kind: "statements", statements: [{ sql: text, params }] };
};
const write: fc.Arbitrary<Write> = fc.oneof(
  fc.tuple(key, fc.nat(5)).map(([id, n]) => sql("INSERT OR REPLACE INTO t VALUES (?, 'r', ?)", id, BigInt(n))),
  fc
    .tuple(key, fc.string({ unit: "grapheme", maxLength: 3 }))
    .map(([id, v]) => sql("UPDATE t SET v = ? WHERE id <= ?", v, id)),
  key.map((id) => sql("DELETE FROM t WHERE id = ?", id)),
  fc.tuple(key, key).map(([from, to]) => sql("UPDATE OR REPLACE t SET id = ? WHERE id = ?", to, from)),
  key.map((id) => sql("INSERT INTO t (id) VALUES (?) ON CONFLICT DO UPDATE SET n = coalesce(n, 0) + 1", id)),
  fc.array(fc.tuple(key, fc.nat(5), fc.boolean()), { minLength: 1, maxLength: 4 }).map((rows): Write => {
    return {
      kind: "rows",
      rows: rows.map(([id, n, deleted]) => ({ table: "t", values: { id, n: BigInt(n) }, deleted })),
    };
  }),
  fc.tuple(key, fc.nat(3), fc.nat(2), fc.boolean()).map(([id, hlc, epoch, deleted]): Write => {
    const values = { id, v: `s${hlc}` };
    return { kind: "rows", rows: [{ table: "t", values, deleted, stamp: { epoch, hlc: BigInt(hlc) } }] };
  }),
  fc.constant(sql("INSERT INTO t (id) VALUES (NULL)")),
);
const step = fc.oneof(
  fc.record({
    writeAt: fc.nat(NODES - 1),
    writes: fc.array(write, { minLength: 1, maxLength: 3 }),
    skewMs: fc.integer({ min: -5000, max: 5000 }),
  }),
  fc.record({ giveTo: fc.nat(NODES - 1), picks: fc.array(fc.nat(), { minLength: 1, maxLength: 5 }) }),
);

/** Compares stamps without the store's own code. */
type Stamp = readonly [epoch: number, hlc: bigint, origin: string, version: number];
function isGreater(a: Stamp, b: Stamp): boolean {
  for (let i = 0; i < a.length; i++) {
    const [x, y] = [must(a[i], "a part"), must(b[i], "a part")];
    if (x !== y) return x > y;
  }
  return false;
}

/** The expected rows: for each key, the held row with the greatest stamp, unless that is a deletion. */
function expected(database: ReplicatedDatabase, pool: readonly Change[]): SqlValue[][] {
  const best = new Map<string, { stamp: Stamp; row: SqlValue[] | undefined }>();
  for (const change of pool) {
    if (!holds(database.holdings().get(change.origin), change.version)) continue;
    for (const it of decodeBody(change.body, change.hlc, 100)) {
      const [id = null] = decodeKey(it.key, 100);
      const stamp: Stamp = [it.epoch, it.hlc, change.origin, change.version];
      const last = best.get(String(id));
      if (last !== undefined && !isGreater(stamp, last.stamp)) continue;
      const [n = null, v = null] = it.state === undefined ? [] : decodeState(TABLE, it.state, 100).values;
      best.set(String(id), { stamp, row: it.state === undefined ? undefined : [id, v, n] });
    }
  }
  const rows = [...best.values()].flatMap(({ row }) => (row === undefined ? [] : [row]));
  return rows.sort((a, b) => (String(a[0]) < String(b[0]) ? -1 : 1));
}

function open(dir: string, n: number): ReplicatedDatabase {
  return new ReplicatedDatabase({
    path: join(dir, `${n}.db`),
    cluster: { name: "iad", generation: 1 },
    node: (n + 1).toString(16).padStart(32, "0"),
    newDbId: () => n.toString(16).padStart(16, "a"),
    schemaSql: SCHEMA,
  });
}

const heldText = (database: ReplicatedDatabase): string[] =>
  [...database.holdings()].map(([origin, holding]) => `${origin} ${heldVersions(holding).toString()}`).sort();
const all = (database: ReplicatedDatabase): SqlValue[][] => database.read("SELECT * FROM t ORDER BY id");

test("every store always shows the rows with the greatest stamps it holds, and stores with all changes are equal", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-replication-"));
  let runs = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), (steps) => {
      const home = mkdtempSync(join(dir, `${runs++}-`));
      const stores = Array.from({ length: NODES }, (_, n) => open(home, n));
      const late = open(home, NODES);
      try {
        const pool: Change[] = [];
        for (const it of steps) {
          if ("writeAt" in it) {
            const outcomes = stores[it.writeAt]?.commit(it.writes, WALL + it.skewMs) ?? [];
            for (const outcome of outcomes) if (outcome.ok && outcome.change !== undefined) pool.push(outcome.change);
          } else if (pool.length > 0) {
            const to = stores[it.giveTo];
            const given = it.picks.map((pick) => must(pool[pick % pool.length], "a change"));
            to?.apply(given.filter(({ origin }) => origin !== to.origin));
          }
          for (const database of stores) expect(all(database)).toEqual(expected(database, pool));
        }
        const [first, ...others] = stores as [ReplicatedDatabase, ...ReplicatedDatabase[]];
        for (const database of stores)
          database.apply(pool.toReversed().filter(({ origin }) => origin !== database.origin));
        for (const [origin, holding] of first.holdings()) {
          const { changes, empty } = first.extract(origin, heldVersions(holding), 1 << 30);
          late.apply(changes, [{ origin, versions: empty }]);
        }
        for (const database of [...others, late]) {
          expect(all(database)).toEqual(all(first));
          expect(database.digest()).toBe(first.digest());
          expect(heldText(database)).toEqual(heldText(first));
        }
        for (let n = 0; n <= NODES; n++) {
          const db = new Database(join(home, `${n}.db`));
          expect(scrub(db)).toEqual([]);
          db.close();
        }
        expect([...first.holdings().values()].every(({ gaps }) => gaps.equals(Ranges.empty))).toBe(true);
      } finally {
        for (const database of [...stores, late]) database.close();
      }
    }),
    { numRuns: sized(10, 40) },
  );
  rmSync(dir, { recursive: true, force: true });
});
