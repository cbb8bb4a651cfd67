/**
 * Disks that fail under a running store: full, with errors, read-only, damaged. Each time the store reports
 * `store-failed`, keeps no incomplete version, refuses all later writes with the same error, and works again once it is
 * opened on a good disk.
 */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, copyFileSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { AppError, type Holdings, Ranges, Rng, type SqlValue } from "@patina/base";
import { needs, skipBecause } from "@patina/base/testing";
import { Database } from "@patina/sqlite";
import { afterAll, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { CRASH_WALL_MS, groupWrite, openCrashStore, tornGroups } from "../testing/crash-workload.ts";
import { Scratch, scrubbed } from "../testing/scratch-database.ts";

const WRITER = join(import.meta.dirname, "../testing/fault-writer.worker.ts");
/** Damages tried per page. */
const FLIPS = 6;
/** A writer that gets this far has not noticed that its disk is broken. */
const LINES_MAX = 20_000;
const scratch = new Scratch("faults");
afterAll(() => scratch.remove());

interface Line {
  readonly kind: "open" | "done" | "failed";
  readonly name?: string;
  readonly failure?: { readonly code: string; readonly message: string };
  readonly again?: unknown;
  readonly remote?: unknown;
  readonly isUnchanged?: boolean;
}

/** Starts the writer, breaks its disk, waits until it has failed, and ends it. */
async function failedWriter(
  command: readonly string[],
  path: string,
  breakDisk: (pid: number) => void,
  arrivalShare = 0.3,
): Promise<{ done: string[]; failed: Line }> {
  const args = [...command.slice(1), process.execPath, WRITER, path, scratch.newPath(), "1", String(arrivalShare)];
  const [file = "", ...rest] = command.length === 0 ? args : [command[0] ?? "", ...args];
  const child: ChildProcessWithoutNullStreams = spawn(file, rest, { stdio: "pipe" });
  const lines: Line[] = [];
  const failed = new Promise<Line>((resolve, reject) => {
    createInterface({ input: child.stdout }).on("line", (text) => {
      const line = JSON.parse(text) as Line;
      lines.push(line);
      if (lines.length === 40) breakDisk(child.pid ?? -1);
      if (lines.length > LINES_MAX) reject(new Error("the disk was broken and nothing failed"));
      if (line.kind === "failed") resolve(line);
    });
    child.once("close", (code) => reject(new Error(`the writer ended with ${code}: ${child.stderr.read() ?? ""}`)));
  });
  const ended = once(child, "exit");
  const line = await failed.finally(() => child.stdin.end("end\n"));
  await ended;
  return { done: lines.flatMap(({ kind, name = "" }) => (kind === "done" ? [name] : [])), failed: line };
}

function expectFatal({ failure, again, remote, isUnchanged }: Line, message: RegExp): void {
  expect(failure).toMatchObject({ code: "store-failed", message: expect.stringMatching(message) });
  expect(again).toEqual(failure);
  expect(remote).toEqual(failure);
  expect(isUnchanged).toBe(true);
}

/** Opens the file on a good disk: acknowledged writes are there, no version is incomplete, and it takes writes. */
function expectRecovered(path: string, done: readonly string[]): void {
  const database = openCrashStore(path, 1);
  try {
    const ledger = new Set(database.read("SELECT id FROM ledger").map(([id]) => id));
    expect(done.filter((name) => !ledger.has(name))).toEqual([]);
    expect(tornGroups(database)).toEqual([]);
    const [outcome] = database.commit([groupWrite("after", new Rng(1))], CRASH_WALL_MS);
    expect(outcome?.ok).toBe(true);
  } finally {
    database.close();
  }
  expect(scrubbed(path)).toBe("");
}

const mounts: string[] = [];
/** Mounts a small file system. */
function mountSmall(name: string, size: string): string {
  const at = join(scratch.dir, name);
  mkdirSync(at);
  const { status } = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${size}`, "tmpfs", at]);
  if (status !== 0) return "";
  mounts.push(at);
  return at;
}
function unmountAll(): void {
  for (const at of mounts.splice(0)) spawnSync("umount", ["--lazy", at]);
}
afterAll(unmountAll);
const canMount = mountSmall("probe", "64k") !== "";
unmountAll(); // No hook runs if all tests are skipped.
const NEEDS_MOUNTS = skipBecause(canMount ? undefined : "file systems cannot be mounted here");

test("a full disk", NEEDS_MOUNTS, async () => {
  const [at, path] = [mountSmall("full", "3m"), join(scratch.dir, "full", "state.db")];
  const ballast = join(at, "ballast");
  const { done, failed } = await failedWriter([], path, () => fill(ballast));
  expectFatal(failed, /disk is full|disk I\/O error/);
  expect(done.length).toBeGreaterThan(30);
  rmSync(ballast);
  expectRecovered(path, done);
});

function fill(path: string): void {
  const [file, page] = [openSync(path, "w"), Buffer.alloc(1024)];
  try {
    for (;;) writeSync(file, page);
  } catch {
    closeSync(file); // This fails, since the disk is to be full.
  }
}

test("a read-only disk, until it is writable again", NEEDS_MOUNTS, () => {
  const [at, path] = [mountSmall("read-only", "3m"), join(scratch.dir, "read-only", "state.db")];
  const database = openCrashStore(path, 1);
  database.commit([groupWrite("kept", new Rng(2))], CRASH_WALL_MS);
  database.close();
  expect(spawnSync("mount", ["-o", "remount,ro", at]).status).toBe(0);
  expect(codeOf(() => openCrashStore(path, 1))).toBe("store-failed");
  expect(spawnSync("mount", ["-o", "remount,rw", at]).status).toBe(0);
  expectRecovered(path, ["kept"]);
});

test.each([
  ["writing its own", "posix/io/rw/pwrite", 0],
  ["writing what peers send", "posix/io/rw/pwrite", 1],
  ["syncing", "posix/io/sync/fsync", 0.3],
])("a disk with errors on %s (%s)", needs("fiu-run", "fiu-ctrl"), async (_what, point, arrivalShare) => {
  const path = scratch.newPath();
  const control = join(scratch.dir, "fiu");
  const enable = (pid: number): void => {
    const { status } = spawnSync("fiu-ctrl", ["-f", control, "-c", `enable name=${point},failinfo=5`, String(pid)]);
    expect(status).toBe(0);
  };
  const { done, failed } = await failedWriter(["fiu-run", "-x", "-f", control], path, enable, arrivalShare);
  expectFatal(failed, /disk I\/O error/);
  expectRecovered(path, done);
});

describe("a damaged file", () => {
  const PAGE = 2048;
  const good = scratch.newPath();
  const made = openCrashStore(good, 1);
  for (let i = 0; i < 120; i++) made.commit([groupWrite(`w${i}`, new Rng(i))], CRASH_WALL_MS);
  const expected = contentOf(made);
  made.close();

  test("is refused as store-failed if it is no database, and opens again once it is restored", () => {
    const path = scratch.newPath();
    writeFileSync(path, "this is no database, and long enough to be looked at ".repeat(200));
    expect(codeOf(() => openCrashStore(path, 1))).toBe("store-failed");
    copyFileSync(good, path);
    const file = openSync(path, "r+");
    writeSync(file, Buffer.alloc(100, 0xff), 0, 100, 0);
    closeSync(file);
    expect(codeOf(() => openCrashStore(path, 1))).toBe("store-failed");
    copyFileSync(good, path);
    expectRecovered(path, ["w0", "w119"]);
  });

  test("fails as store-failed, fails a check, or still has all rows right, whichever page is damaged", () => {
    const found = { failed: 0, checked: 0, harmless: 0 };
    const rng = new Rng(3);
    const bytes = readFileSync(good);
    for (let at = 0; at < bytes.length; at += PAGE) {
      for (let flip = 0; flip < FLIPS; flip++) {
        const path = scratch.newPath();
        const damaged = Buffer.from(bytes);
        // Half of the damages are near the page's head, where its structure is.
        for (let i = 0; i < 8; i++) damaged[at + rng.below(flip % 2 === 0 ? 64 : PAGE)] = rng.below(256);
        writeFileSync(path, damaged);
        found[verdict(path, expected)]++;
        for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
      }
    }
    expect(Math.min(found.failed, found.checked, found.harmless)).toBeGreaterThan(0);
    process.stdout.write(`faults: damaged pages: ${JSON.stringify(found)}\n`);
  });
});

/** The rows that users see, and the holdings. */
function contentOf(database: ReplicatedDatabase): string {
  const cell = (value: SqlValue): string =>
    value instanceof Uint8Array ? Buffer.from(value).toString("hex") : String(value);
  const tables = ["groups", "ledger"].map((table) => database.read(`SELECT * FROM ${table} ORDER BY id`));
  const held = (holdings: Holdings): string[] =>
    [...holdings].map(([of, { head, gaps }]) => `${of}:${head}!${gaps.toString()}`);
  return JSON.stringify([tables.map((rows) => rows.map((row) => row.map(cell).join("|"))), held(database.holdings())]);
}

/** Opens, reads and writes a damaged file. Every error must be a documented one, and checks must find wrong rows. */
function verdict(path: string, expected: string): "failed" | "checked" | "harmless" {
  let content: string | undefined;
  let isNoticed = false;
  let database: ReplicatedDatabase | undefined;
  try {
    database = openCrashStore(path, 1);
    content = contentOf(database);
    isNoticed = content !== expected && !isSound(path); // Before the write, which may replace the damaged row.
    for (const [origin, { head }] of database.holdings())
      database.extract(origin, Ranges.of(1, Math.min(head, 1000)), 1 << 20);
    const [outcome] = database.commit([groupWrite("more", new Rng(5))], CRASH_WALL_MS);
    if (outcome?.ok === false) throw outcome.error;
  } catch (thrown) {
    const isRead = thrown instanceof Database.SqliteError && content === undefined; // Internal reads throw SQLite's own errors.
    if (!isRead && !(thrown instanceof AppError)) throw thrown;
    return "failed";
  } finally {
    database?.close();
  }
  if (content === expected) return "harmless";
  if (isNoticed) return "checked";
  throw new Error(`damage that nothing notices: ${content.slice(0, 300)}`);
}

function isSound(path: string): boolean {
  const db = new Database(path);
  try {
    return db.pragma("quick_check(1)", { simple: true }) === "ok" && scrubbed(path) === "";
  } catch {
    return false; // It cannot even be checked.
  } finally {
    db.close();
  }
}

function codeOf(work: () => unknown): string {
  try {
    work();
    return "ok";
  } catch (thrown) {
    if (thrown instanceof AppError) return thrown.code;
    throw thrown;
  }
}
