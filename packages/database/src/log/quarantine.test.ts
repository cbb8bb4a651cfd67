/** Changes that could not be applied: listed in pages with their tables, sent to peers, and retried. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Change, hlcFromMs, must, Ranges, type RowWrite } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterEach, describe, expect, test } from "vitest";
import type { QuarantineCursor } from "./quarantine.ts";
import { decodeBody, encodeBody } from "../rows/body-codec.ts";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";
import { ReplicatedDatabase } from "../replicated-database.ts";

const WALL = 1_790_000_000_000;
const LOOSE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER);";
const STRICT = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, n INTEGER CHECK (n < 10));";
const opened: { database: ReplicatedDatabase; dir: string }[] = [];

function node(schemaSql: string, limits = defaultDatabaseLimits): { database: ReplicatedDatabase; path: string } {
  const dir = mkdtempSync(join(tmpdir(), "patina-quarantine-"));
  const id = opened.length + 1;
  const names = { node: id.toString(16).padStart(32, "0"), newDbId: () => id.toString(16).padStart(16, "a") };
  const path = join(dir, "state.db");
  const database = new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    ...names,
    schemaSql,
    limits,
  });
  opened.push({ database, dir });
  return { database, path };
}

afterEach(() => {
  for (const { database, dir } of opened.splice(0)) {
    database.close();
    rmSync(dir, { recursive: true });
  }
});

function put(database: ReplicatedDatabase, id: string, n: bigint): Change {
  return write(database, { table: "t", values: { id, n } });
}

function write(database: ReplicatedDatabase, ...rows: RowWrite[]): Change {
  const outcome = must(database.commit([{ kind: "rows", rows }], WALL)[0], "one");
  return must(outcome.ok ? outcome.change : undefined, "a change");
}

function listed(database: ReplicatedDatabase, limit: number): number[] {
  const versions: number[] = [];
  let after: QuarantineCursor | undefined;
  do {
    const page = database.quarantined(after, limit);
    expect(page.length).toBeLessThanOrEqual(limit);
    versions.push(...page.map(({ version }) => version));
    after = page.at(-1);
  } while (after !== undefined);
  return versions;
}

describe("quarantine", () => {
  test("lists change, reason and tables in pages, without gaps", () => {
    const [writer, reader] = [node(LOOSE).database, node(STRICT).database];
    const changes = [5n, 50n, 60n, 7n, 70n].map((n, i) => put(writer, `r${i}`, n));
    const { quarantined } = reader.apply(changes);
    expect(quarantined.length).toBe(3);
    expect(reader.quarantined(undefined, 1)).toMatchObject([
      { origin: writer.origin, version: 2, reason: "CHECK constraint failed: n < 10", tables: ["t"] },
    ]);
    for (const limit of [1, 2, 3, 100]) expect(listed(reader, limit)).toEqual([2, 3, 5]);
  });

  test("lists the tables of unreadable bytes as far as they can be read", () => {
    const [writer, reader] = [node(LOOSE).database, node(LOOSE).database];
    const { body } = put(writer, "a", 1n);
    const change = (version: number, bytes: Uint8Array): Change => {
      return { origin: writer.origin, version, hlc: hlcFromMs(WALL), body: bytes };
    };
    const cut = Buffer.concat([Buffer.from([2]), body.subarray(1), Buffer.from([9])]);
    reader.apply([change(1, Buffer.from([255, 255])), change(2, cut), change(3, Buffer.alloc(0))]);
    expect(reader.quarantined(undefined, 9).map(({ tables, bytes }) => [tables, bytes])).toEqual([
      [[], 2],
      [["t"], cut.length],
      [[], 0],
    ]);
    const { changes } = reader.extract(writer.origin, Ranges.of(1, 3), 1 << 20);
    expect(changes.map((it) => Buffer.from(it.body))).toEqual([Buffer.from([255, 255]), cut, Buffer.alloc(0)]);
  });

  test("forwards a row with a malformed key, without the superseded rows of its change", () => {
    const [writer, reader] = [node(LOOSE).database, node(LOOSE).database];
    const change = put(writer, "a", 1n);
    const row = must(decodeBody(change.body, change.hlc, 1)[0], "a row");
    const malformed = { ...row, key: Uint8Array.of(255) };
    reader.apply([{ ...change, body: encodeBody([row, malformed], change.hlc) }, put(writer, "a", 2n)]);
    while (reader.maintain(1));
    expect(reader.quarantinedCount()).toBe(1);
    const { changes } = reader.extract(writer.origin, Ranges.of(1, 1), 1 << 20);
    expect(changes.map(({ body }) => body)).toEqual([encodeBody([malformed], change.hlc)]);
  });

  test("keeps a change whose retry fails, and releases one that applies as if it had just arrived", () => {
    const [writer, good, { database: reader, path }] = [node(LOOSE).database, node(LOOSE).database, node(STRICT)];
    reader.apply([50n, 51n, 52n, 53n, 54n, 55n].map((n, i) => put(writer, `bad${i}`, n)));
    const change = put(good, "good", 1n);
    // A valid change, quarantined as if for a reason that no longer exists.
    reader.apply([{ ...change, body: Buffer.from([255]) }]);
    const db = new Database(path);
    db.prepare("UPDATE _patina_quarantine SET body = ? WHERE body = x'ff'").run(change.body);
    db.close();
    let [applied, at]: [number, QuarantineCursor | undefined] = [0, undefined];
    const rows: string[] = [];
    do {
      const { outcome, next } = reader.retryQuarantined(at);
      applied += outcome.applied;
      rows.push(...outcome.rows.map(({ key }) => String(key[0])));
      at = next;
    } while (at !== undefined);
    expect([applied, rows, reader.quarantinedCount()]).toEqual([1, ["good"], 6]);
    expect(reader.read("SELECT id, n FROM t")).toEqual([["good", 1n]]);
    expect(listed(reader, 100)).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test("keeps the tombstones that a quarantined change must lose to, so that a late retry brings no deleted row back", () => {
    const [writer, { database: reader, path }] = [node(LOOSE).database, node(LOOSE)];
    const before = [put(writer, "old", 1n), write(writer, { table: "t", values: { id: "old" }, deleted: true })];
    const late = write(writer, { table: "t", values: { id: "gone" } }, { table: "t", values: { id: "kept" } });
    const last = write(writer, { table: "t", values: { id: "gone" }, deleted: true });
    // As if for a reason that will disappear.
    reader.apply([...before, { ...late, body: Buffer.from([255]) }, last]);
    const forget = (): unknown => {
      reader.deletions.startPurge(
        new Map([[writer.origin, last.version]]),
        hlcFromMs(WALL + 3_600_000),
        hlcFromMs(WALL + 3_600_000),
      );
      while (reader.maintain(100));
      return reader.read("SELECT count(*) FROM _patina_tombstones")[0]?.[0];
    };
    expect(forget()).toBe(1n);
    const db = new Database(path);
    db.prepare("UPDATE _patina_quarantine SET body = ?").run(late.body);
    db.close();
    expect(reader.retryQuarantined(undefined).outcome.applied).toBe(1);
    expect(reader.read("SELECT id FROM t")).toEqual([["kept"]]);
    expect(forget()).toBe(0n);
  });

  test("sends a quarantined version complete, even if a snapshot brought some of its rows", () => {
    const [writer, reader, late] = [node(LOOSE).database, node(STRICT).database, node(LOOSE).database];
    const rows = [1n, 50n, 2n].map((n) => ({ table: "t", values: { id: `r${n}`, n } }));
    const both = must(writer.commit([{ kind: "rows", rows }], WALL)[0], "one");
    reader.apply([must(both.ok ? both.change : undefined, "a change")]);
    let after: Uint8Array | undefined;
    do {
      const { changes, next } = writer.snapshot(after, 1);
      reader.join(changes, new Map());
      after = next;
    } while (after !== undefined);
    expect(reader.read("SELECT id FROM t ORDER BY id")).toEqual([["r1"], ["r2"]]);
    late.apply(reader.extract(writer.origin, Ranges.of(1, 1), 1 << 20).changes);
    expect(late.digest()).toBe(writer.digest());
  });

  describe("releases changes without effect, so that digests are compared again", () => {
    const settled = (database: ReplicatedDatabase): number => {
      while (database.maintain(1));
      return database.quarantinedCount();
    };

    test("if others overwrote all their rows", () => {
      const [writer, reader] = [node(LOOSE).database, node(STRICT).database];
      const bad = must(
        writer.commit(
          [{ kind: "rows", rows: ["a", "b"].map((id) => ({ table: "t", values: { id, n: 99n } })) }],
          WALL,
        )[0],
        "one",
      );
      reader.apply([must(bad.ok ? bad.change : undefined, "a change")]);
      expect([settled(reader), reader.comparableDigest()]).toEqual([1, undefined]);
      reader.apply([put(writer, "a", 1n)]);
      expect([settled(reader), reader.comparableDigest()]).toEqual([1, undefined]); // Nothing has overwritten the change's other row.
      reader.apply([put(writer, "b", 2n)]);
      expect(settled(reader)).toBe(0);
      expect(reader.comparableDigest()).toBe(writer.comparableDigest());
      expect(reader.extract(writer.origin, Ranges.of(1, 1), 1 << 20)).toEqual({ changes: [], empty: Ranges.of(1, 1) });
    });

    test("if their row was written or deleted here", () => {
      const [writer, reader] = [node(LOOSE).database, node(STRICT).database];
      reader.apply([put(writer, "a", 1n), put(writer, "b", 1n), put(writer, "a", 99n), put(writer, "b", 99n)]);
      const own = [put(reader, "a", 3n)];
      const gone = must(
        reader.commit([{ kind: "rows", rows: [{ table: "t", values: { id: "b" }, deleted: true }] }], WALL)[0],
        "one",
      );
      own.push(must(gone.ok ? gone.change : undefined, "a change"));
      expect(settled(reader)).toBe(0);
      writer.apply(own);
      expect(writer.read("SELECT * FROM t")).toEqual([["a", 3n]]);
      expect(reader.comparableDigest()).toBe(writer.comparableDigest());
    });

    test("while other housekeeping goes on, however much is written meanwhile", () => {
      const [writer, reader] = [node(LOOSE).database, node(STRICT).database];
      reader.apply([put(writer, "a", 99n)]);
      const writes = 40;
      for (let n = 0; n < writes; n++) {
        const rows = Array.from({ length: 100 }, (_, i) => ({ table: "t", values: { id: `k${i}`, n: BigInt(n % 9) } }));
        expect(reader.commit([{ kind: "rows", rows }], WALL + n)[0]?.ok).toBe(true);
        reader.maintain(1000);
      }
      expect(reader.quarantinedCount()).toBe(1);
      expect(Number(reader.read("SELECT sum(count) FROM _patina_log")[0]?.[0])).toBeLessThan((writes * 100) / 2);
    });

    test("but keeps changes that are newer than the local row, and unreadable ones", () => {
      const [writer, older, reader] = [node(LOOSE).database, node(LOOSE).database, node(STRICT).database];
      const before = put(older, "a", 1n);
      const bad = must(
        writer.commit([{ kind: "rows", rows: [{ table: "t", values: { id: "a", n: 99n } }] }], WALL + 1000)[0],
        "one",
      );
      reader.apply([must(bad.ok ? bad.change : undefined, "a change"), before]);
      reader.apply([{ origin: writer.origin, version: 2, hlc: hlcFromMs(WALL), body: Buffer.from([255]) }]);
      expect(settled(reader)).toBe(2);
    });
  });

  test("refuses changes when it is full: they are not held, and are fetched again with the later versions of their origin", () => {
    const [writer, good] = [node(LOOSE).database, node(LOOSE).database];
    const bad = [50n, 51n, 52n].map((n, i) => put(writer, `bad${i}`, n));
    const after = put(writer, "after", 1n);
    const { body } = must(bad[0], "a change");
    const { database: reader } = node(STRICT, { ...defaultDatabaseLimits, quarantineBytesMax: body.length * 2 });
    const outcome = reader.apply([...bad, after, put(good, "good", 2n)]);
    expect([outcome.applied, outcome.quarantined.map(({ change }) => change.version)]).toEqual([3, [1, 2, 3]]);
    expect(outcome.quarantined[2]?.reason).toContain("the quarantine is full");
    expect(reader.read("SELECT id FROM t")).toEqual([["good"]]);
    expect(reader.holdings().get(writer.origin)?.head).toBe(2);
    expect(reader.extract(writer.origin, Ranges.of(1, 4), 1 << 20).changes.map(({ version }) => version)).toEqual([
      1, 2,
    ]);
    // Retries change nothing. Once there is room, the remaining changes are accepted.
    expect(reader.retryQuarantined(undefined).outcome.applied).toBe(0);
    expect([reader.quarantinedCount(), reader.apply([must(bad[2], "a change"), after]).applied]).toEqual([2, 0]);
    reader.apply([put(good, "bad0", 3n)]);
    while (reader.maintain(1));
    expect([reader.apply([must(bad[2], "a change"), after]).applied, reader.quarantinedCount()]).toEqual([2, 2]);
    expect(reader.holdings().get(writer.origin)).toEqual({ head: 4, gaps: Ranges.empty });
  });

  test("discards a change on request: its version is held as empty, and members that applied it are seen to differ", () => {
    const [writer, reader] = [node(LOOSE).database, node(STRICT).database];
    const bad = put(writer, "a", 99n);
    reader.apply([bad]);
    expect(reader.discardQuarantined({ origin: writer.origin, version: 2 })).toBe(false);
    expect(reader.discardQuarantined({ origin: "0".repeat(48), version: 1 })).toBe(false);
    expect(reader.discardQuarantined(bad)).toBe(true);
    expect([reader.quarantinedCount(), reader.apply([bad]).applied]).toEqual([0, 0]);
    expect(reader.extract(writer.origin, Ranges.of(1, 1), 1 << 20)).toEqual({ changes: [], empty: Ranges.of(1, 1) });
    expect(reader.comparableDigest()).toEqual(expect.any(String));
    expect(reader.comparableDigest()).not.toBe(writer.comparableDigest());
  });
});
