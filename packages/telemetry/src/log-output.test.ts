/** Where a process writes its log, and what happens if it cannot. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { needsLinux } from "@patina/base/testing";
import { expect, onTestFinished, test } from "vitest";

function program(code: string): string[] {
  const start = `const log = (await import("${new URL("./log.ts", import.meta.url).href}")).createLogger("info", "a");`;
  return ["--input-type=module", "-e", start + code];
}

test("a full disk does not end the process", needsLinux("/dev/full"), () => {
  const full = openSync("/dev/full", "w");
  const args = program(`log.info("a"); setImmediate(() => { log.info("b"); process.stdout.write("alive"); })`);
  const { status, stdout } = spawnSync(process.execPath, args, { stdio: ["ignore", "pipe", full], encoding: "utf8" });
  closeSync(full);
  expect([status, stdout]).toEqual([0, "alive"]);
});

test("a pipe that nobody reads does not hold the process, and a later line counts the lost ones", async () => {
  const child = spawn(
    process.execPath,
    program(`
    for (let i = 0; i < 5000; i++) log.info("x".repeat(1000));
    process.stdout.write("alive");
    process.stderr.once("drain", () => log.info("last \\u009b"));`),
  );
  await once(child.stdout, "data");
  const lines = (await text(child.stderr)).split("\n").filter((line) => line.startsWith("{"));
  const last = lines.pop() ?? "";
  expect(JSON.parse(last)).toMatchObject({ linesLost: 5000 - lines.length, msg: "last \u009b" });
  expect(last).not.toContain("\u009b");
});

test("lines have a priority only on the stream that systemd names as the journal", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-log-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const journal = openSync(join(dir, "journal"), "w");
  const { dev, ino } = fstatSync(journal, { bigint: true });
  const env = { JOURNAL_STREAM: `${dev}:${ino}` };
  const args = program(
    `log.level = "debug"; for (const level of ["debug", "info", "warn", "error", "fatal"]) log[level]("a\\u2028b");`,
  );
  spawnSync(process.execPath, args, { env, stdio: ["ignore", "ignore", journal] });
  closeSync(journal);
  expect(readFileSync(join(dir, "journal"), "utf8").match(/<\d>./g)).toEqual(["<7>{", "<6>{", "<4>{", "<3>{", "<2>{"]);
  expect(spawnSync(process.execPath, args, { env, encoding: "utf8" }).stderr).toMatch(/^(\{"level"[^\n<]+\n){5}$/);
});
