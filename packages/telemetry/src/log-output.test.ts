/** A process whose log cannot be written. It runs the built file. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { text } from "node:stream/consumers";
import { needsLinux } from "@patina/base/testing";
import { expect, test } from "vitest";

function program(code: string): string[] {
  const start = `const log = (await import("${new URL("../dist/log.js", import.meta.url).href}")).createLogger("info", "a");`;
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
