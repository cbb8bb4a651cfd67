/**
 * Plays those scenarios with real agents that take only seconds, through the command that users run. They are skipped with the
 * reason where the kernel forbids namespaces or a tool is missing.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { skipBecause } from "@patina/base/testing";
import { whyNoSandbox } from "@patina/testkit";
import { describe, expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../../dist/main.js", import.meta.url));

async function play(...args: string[]): Promise<{ code: number; said: string }> {
  const child = spawn(process.execPath, [MAIN, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const [[code], said] = await Promise.all([once(child, "close") as Promise<[number]>, text(child.stdout)]);
  return { code, said };
}

/** The number of processes whose command line contains these words. */
function processesWith(words: string): number {
  const lines = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
      } catch {
        return ""; // The process has ended meanwhile.
      }
    });
  return lines.filter((line) => line.includes(words)).length;
}

const remainingDirs = (): string[] => readdirSync(tmpdir()).filter((name) => name.startsWith("patina-scenario-"));

describe("real agents", skipBecause(whyNoSandbox()), () => {
  test.each(["crash", "one-way-cut", "full-disk"])("pass the scenario %s", { timeout: 120_000 }, async (name) => {
    const { code, said } = await play(name, "--short");
    expect(said).toContain("ok: members alive");
    expect(code).toBe(0);
  });

  test("end with all their files when the scenario is interrupted", { timeout: 60_000 }, async () => {
    const before = remainingDirs();
    const child = spawn(process.execPath, [MAIN, "loss", "--short"], { stdio: ["ignore", "pipe", "inherit"] });
    let said = "";
    for await (const piece of child.stdout) if ((said += String(piece)).includes("know each other")) break;
    const [directory] = remainingDirs().filter((name) => !before.includes(name));
    const agents = (): number => processesWith(`--config ${join(tmpdir(), directory ?? "")}/`);
    expect(agents()).toBe(5);
    child.kill("SIGINT");
    await once(child, "exit");
    expect(remainingDirs()).toEqual(before);
    await expect.poll(agents, { timeout: 5000 }).toBe(0);
  });
});

test("an unknown name is refused with the usage, and the list names every scenario", async () => {
  expect((await play("crush")).code).toBe(2);
  const { said } = await play("--list");
  for (const name of ["crash", "partition", "one-way-cut", "loss", "pause", "slow-link", "full-disk", "clock-ahead"]) {
    expect(said).toContain(`${name} `);
  }
});
