/** A reader that never finishes: the write-ahead log stays bounded, and writes resume once the reader is gone. */
import { closeSync, mkdtempSync, openSync, readSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError, type SqlValue } from "@patina/base";
import { defaultDatabaseLimits, ReplicatedDatabase } from "@patina/database";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test, vi } from "vitest";
import { Maintenance } from "./maintenance.ts";

const WAL_MAX = 1 << 20;
const WRITE_BYTES = 20_000;
const dir = mkdtempSync(join(tmpdir(), "patina-maintenance-"));
afterAll(() => rmSync(dir, { recursive: true }));

const path = join(dir, "state.db");
const walBytes = (): number => statSync(`${path}-wal`).size;

function open(at = path): ReplicatedDatabase {
  return new ReplicatedDatabase({
    path: at,
    cluster: { name: "iad", generation: 1 },
    node: "1".repeat(32),
    newDbId: () => "a".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v BLOB);",
    limits: { ...defaultDatabaseLimits, walBytesMax: at === path ? WAL_MAX : defaultDatabaseLimits.walBytesMax },
    walAutocheckpointPages: 0,
  });
}

/** "ok", or "refused". */
function put(database: ReplicatedDatabase, n: number): string {
  const values: Record<string, SqlValue> = { id: `k${n % 7}`, v: new Uint8Array(WRITE_BYTES).fill(n) };
  try {
    return database.commit([{ kind: "rows", rows: [{ table: "t", values }] }], 1_790_000_000_000)[0]?.ok === true
      ? "ok"
      : "refused";
  } catch (thrown) {
    if (thrown instanceof AppError) return thrown.code;
    throw thrown;
  }
}

test("a stuck reader cannot grow the log beyond its limit, and writes resume when it is gone", async () => {
  const database = open();
  const maintenance = new Maintenance(path, { walLongBytes: WAL_MAX / 4 });
  const reader = new Database(path, { readonly: true });
  try {
    put(database, 0);
    reader.exec("BEGIN");
    reader.prepare("SELECT count(*) FROM t").get();
    let written = 0;
    while (put(database, ++written) === "ok") expect(written).toBeLessThan(1000);
    expect(put(database, written)).toBe("store-busy");
    expect(() => database.apply([])).toThrow(expect.objectContaining({ code: "store-busy" }));
    expect(walBytes()).toBeLessThan(WAL_MAX + 10 * WRITE_BYTES);
    reader.exec("COMMIT");
    await vi.waitFor(() => expect(put(database, written)).toBe("ok"), { timeout: 20_000 });
    expect(walBytes()).toBeLessThan(WAL_MAX);
    expect(database.read("SELECT count(*) FROM t")).toEqual([[7n]]);
  } finally {
    reader.close();
    await maintenance.close();
    database.close();
  }
});

test("during constant writes the log starts over again and again, while writers are paused", async () => {
  const own = join(dir, "flooded.db");
  const database = open(own);
  let [holds, isHeld, written] = [0, false, 0];
  const holdWrites = async (during: () => Promise<unknown>): Promise<void> => {
    [holds, isHeld] = [holds + 1, true];
    await during().finally(() => (isHeld = false));
  };
  const maintenance = new Maintenance(own, { walLongBytes: 8 << 20, holdWrites });
  // The log's header gets new salts each time that it starts over. Its size would depend on how long each round has taken.
  const [log, salts, seen] = [openSync(`${own}-wal`, "r"), Buffer.alloc(8), new Set<string>()];
  try {
    while (holds < 4 || isHeld) {
      if (!isHeld) {
        expect(put(database, ++written)).toBe("ok");
        seen.add(salts.toString("hex", 0, readSync(log, salts, 0, 8, 16)));
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(seen.size).toBeGreaterThanOrEqual(4);
  } finally {
    closeSync(log);
    await maintenance.close();
    database.close();
  }
});

test("a single write-back makes the log start over, though writes go on meanwhile", async () => {
  const own = join(dir, "steady.db");
  const database = open(own);
  let [isHeld, written, passSecond] = [false, 0, (): void => undefined];
  const maintenance = new Maintenance(own, {
    holdWrites: async (during) => {
      isHeld = true;
      await during().finally(() => (isHeld = false));
    },
    repeat: (_, look) => {
      passSecond = look;
      return () => undefined;
    },
  });
  const reader = new Database(own);
  const pages = (): number => (reader.pragma("wal_checkpoint(NOOP)") as [{ log: number }])[0].log;
  try {
    while (statSync(`${own}-wal`).size < 33 << 20) put(database, ++written);
    const before = pages();
    passSecond();
    const pagesMax = 16 * before; // Ends the test if the log only grows.
    while (pages() >= before && pages() < pagesMax) {
      if (!isHeld) expect(put(database, ++written)).toBe("ok");
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(pages()).toBeLessThan(before);
  } finally {
    reader.close();
    await maintenance.close();
    database.close();
  }
});

test("a long log is cut once writes have stopped for a minute", async () => {
  const own = join(dir, "quiet.db");
  const database = open(own);
  const rows = Array.from({ length: 3 }, (_, i) => ({
    table: "t",
    values: { id: `k${i}`, v: new Uint8Array(1_000_000) },
  }));
  for (let n = 0; statSync(`${own}-wal`).size < 20 << 20; n++) {
    for (const { values } of rows) values.v.fill(n + 1);
    expect(database.commit([{ kind: "rows", rows }], 1_790_000_000_000)[0]?.ok).toBe(true);
  }
  let passSecond = (): void => undefined;
  const maintenance = new Maintenance(own, {
    repeat: (_, look) => {
      passSecond = look;
      return () => undefined;
    },
  });
  try {
    const isCut = (): void => {
      passSecond();
      expect(statSync(`${own}-wal`).size).toBeLessThan(4096); // The header, and the page of the first commit.
    };
    await vi.waitFor(isCut, { timeout: 50_000, interval: 5 });
  } finally {
    await maintenance.close();
    database.close();
  }
});

test("a thread that dies fails its callers, and another one starts", async () => {
  const nowhere = join(dir, "not yet.db");
  const maintenance = new Maintenance(nowhere);
  const outcome = (): Promise<unknown> => maintenance.scrub().catch((thrown: unknown) => (thrown as AppError).code);
  expect(await outcome()).toBe("internal");
  expect(await outcome()).toBe("internal");
  const database = open();
  symlinkSync(path, nowhere);
  expect(await outcome()).toEqual([]);
  database.close();
  await maintenance.close();
  expect(await outcome()).toBe("not-ready");
});

test("repeated integrity checks do not keep the log from being written back", async () => {
  const own = join(dir, "scrubbed.db");
  const database = open(own);
  const rows = Array.from({ length: 5000 }, (_, i) => ({
    table: "t",
    values: { id: `k${i}`, v: new Uint8Array(750) },
  }));
  expect(database.commit([{ kind: "rows", rows }], 1_790_000_000_000)[0]?.ok).toBe(true);
  const before = statSync(own).size;
  const maintenance = new Maintenance(own);
  try {
    let done = 0;
    const scrubs = Array.from({ length: 200 }, async () => {
      return maintenance.scrub().then(
        () => (done++, "done"),
        () => "cut off",
      );
    });
    await vi.waitFor(() => expect(statSync(own).size).toBeGreaterThan(before), { timeout: 50_000 });
    expect(done).toBeLessThan(scrubs.length);
    await maintenance.close();
    expect(await Promise.all(scrubs)).toContain("cut off");
  } finally {
    await maintenance.close();
    database.close();
  }
});
