/** The reader pool with a real database and real processes. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AppError } from "@patina/base";
import { needsLinux } from "@patina/base/testing";
import { Database } from "@patina/sqlite";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { defaultReaderPoolConfig, ReaderPool, type ReaderPoolConfig } from "./pool.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-readers-"));
const path = join(dir, "state.db");
const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
let pool: ReaderPool;

beforeAll(() => {
  const db = new Database(path);
  db.pragma("journal_mode = WAL");
  db.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
  db.exec(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO t SELECT i, i FROM n",
  );
  db.exec("UPDATE t SET v = 9007199254740993 WHERE id = 1; UPDATE t SET v = x'00ff' WHERE id = 2");
  db.close();
});
afterEach(() => pool.close());
afterAll(() => rmSync(dir, { recursive: true }));

function open(config: Partial<ReaderPoolConfig> = {}): ReaderPool {
  return (pool = new ReaderPool(path, { ...defaultReaderPoolConfig, ...config }));
}

async function rows(sql: string, deadlineMs?: number): Promise<unknown[]> {
  const { batches } = await pool.query(sql, [], deadlineMs);
  let text = "";
  for await (const lines of batches) text += lines;
  return text
    .split("\n")
    .filter(Boolean)
    .map((line) => (JSON.parse(line) as { row: [number, unknown[]] }).row);
}

/** The process id of a child that runs the reader program. */
function childRunning(program: string): number {
  const isIt = (pid: string): boolean => {
    try {
      const parent = /\) \w (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1];
      return parent === String(process.pid) && readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(program);
    } catch {
      return false; // The process has ended meanwhile.
    }
  };
  return Number(readdirSync("/proc").find((name) => /^\d+$/.test(name) && isIt(name)));
}

async function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "nothing thrown",
    (thrown: unknown) => (thrown as AppError).code,
  );
}

test("rows arrive in batches, with large integers as text and bytes as numbers", async () => {
  open({ batchRows: 100 });
  expect((await rows("SELECT id FROM t ORDER BY id")).length).toBe(2000);
  expect(await rows("SELECT v FROM t WHERE id <= 3 ORDER BY id")).toEqual([
    [1, ["9007199254740993"]],
    [2, [[0, 255]]],
    [3, [3]],
  ]);
});

test("a query past its deadline is killed, and the next one succeeds", async () => {
  open({ workers: 1 });
  expect(await codeOf(rows(ENDLESS, 200))).toBe("sql-deadline");
  expect(await rows("SELECT 1")).toEqual([[1, [1]]]);
});

test("queries queue up to a limit, and a reader whose rows are abandoned is free again", async () => {
  open({ workers: 1, queriesQueuedMax: 1, batchRows: 10 });
  const first = await pool.query("SELECT id FROM t", []);
  await first.batches.next();
  const second = rows("SELECT 2");
  expect(await codeOf(rows("SELECT 3"))).toBe("too-many");
  await first.batches.return();
  expect(await second).toEqual([[1, [2]]]);
});

test("a deadline includes the wait for a process", async () => {
  open({ workers: 1 });
  const held = await pool.query("SELECT id FROM t", [], 600_000);
  await expect(rows("SELECT 1", 20)).rejects.toMatchObject({ code: "sql-deadline" });
  await held.batches.return();
  expect(await rows("SELECT 1")).toEqual([[1, [1]]]);
});

test("a reader whose rows are never read is free again", async () => {
  open({ workers: 1, deadlineMs: 60_000 });
  for (let i = 0; i < 3; i++) {
    const left = await pool.query("SELECT id FROM t", []);
    const next = rows("SELECT 2"); // Waits for the only reader.
    expect(await left.batches.return()).toEqual({ done: true, value: undefined });
    await left.batches.return();
    expect(await next).toEqual([[1, [2]]]);
  }
});

test("refuses too many rows, writes, and anything but one SELECT", async () => {
  open({ rowsMax: 100 });
  expect(await codeOf(rows("SELECT * FROM t"))).toBe("too-many");
  for (const sql of ["DELETE FROM t", "BEGIN", "PRAGMA journal_mode = DELETE", "VACUUM", "ATTACH 'x' AS y", ""]) {
    expect(await codeOf(rows(sql)), sql).toBe("sql-not-allowed");
  }
  expect(await codeOf(rows("SELECT randomblob(900000000)"))).toBe("sql-error");
});

test("closing ends a query that would never finish", async () => {
  open({ workers: 1 });
  const endless = codeOf(rows(ENDLESS, 60_000));
  await pool.close();
  expect(await endless).toBe("not-ready");
});

test("a caller that waits for a dying process gets another one", needsLinux("/proc"), async () => {
  open({ workers: 1 });
  const first = codeOf((await pool.query(ENDLESS, [], 60_000)).batches.next());
  const waiting = rows("SELECT id FROM t WHERE id = 1");
  process.kill(childRunning("reader.worker"), "SIGKILL");
  expect(await first).toBe("internal");
  expect(await waiting).toEqual([[1, [1]]]);
});

test("large rows get batches of their own, since the length of a string is limited", async () => {
  const { batches } = await open({ deadlineMs: 60_000 }).query("SELECT hex(zeroblob(1000000)) FROM t LIMIT 30", []);
  const lengths: number[] = [];
  for await (const lines of batches) lengths.push(lines.length);
  expect(lengths.filter((length) => length > 0)).toHaveLength(30);
});

test(
  "a query that needs 2 GiB fails alone, and the queries beside and after it succeed",
  needsLinux("/proc"),
  async () => {
    open({ deadlineMs: 60_000 });
    const parts = Array.from({ length: 8 }, (_, i) => `length(group_concat(hex(zeroblob(${70_000 + i}))))`);
    const greedy = codeOf(rows(`SELECT ${parts.join(", ")} FROM t`));
    expect(await rows("SELECT count(*) FROM t")).toEqual([[1, [2000]]]);
    expect(await greedy).toBe("sql-memory");
    expect(await Promise.all([rows("SELECT 1"), rows("SELECT 2")])).toEqual([[[1, [1]]], [[1, [2]]]]);
  },
);

test("the rows before a row that is too large are delivered", async () => {
  const { batches } = await open({ rowBytesMax: 100 }).query("VALUES ('a'), (hex(zeroblob(100)))", []);
  expect((await batches.next()).value).toBe('{"row":[1,["a"]]}\n');
  expect(await codeOf(batches.next())).toBe("row-too-large");
});

test("a cancelled query frees its process", async () => {
  const cancel = new AbortController();
  const { batches } = await open({ workers: 1 }).query(ENDLESS, [], 600_000, {
    share: "a",
    signal: cancel.signal,
    mayReadSecrets: false,
  });
  const ended = codeOf(batches.next());
  cancel.abort();
  expect([await ended, await rows("SELECT 1")]).toEqual(["sql-deadline", [[1, [1]]]]);
});
