/**
 * Plays those scenarios with real agents that take only seconds, through the command that users run. They are skipped with the
 * reason where the kernel forbids namespaces or a tool is missing.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needsRealNetwork, runCommand } from "@patina/testkit";
import { describe, expect, onTestFinished, test } from "vitest";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));

const play = async (...args: string[]) => runCommand(process.execPath, [MAIN, ...args]);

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

describe("real agents", needsRealNetwork(), () => {
  test.each(["crash", "one-way-cut", "full-disk"])("pass the scenario %s", async (name) => {
    const { status, stdout } = await play(name, "--short");
    expect(stdout).toContain("ok: members alive");
    expect(status).toBe(0);
  });

  test("end with all their files when the scenario is interrupted", async () => {
    const dir = mkdtempSync(join(tmpdir(), "patina-")); // Other tests have sandboxes too.
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const env = { ...process.env, TMPDIR: dir };
    const child = spawn(process.execPath, [MAIN, "loss", "--short"], { env, stdio: ["ignore", "pipe", "inherit"] });
    let said = "";
    for await (const piece of child.stdout) if ((said += String(piece)).includes("know each other")) break;
    const agents = (): number => processesWith(`--config ${dir}/`);
    expect(agents()).toBe(5);
    child.kill("SIGINT");
    await once(child, "exit");
    expect(readdirSync(dir)).toEqual([]);
    await expect.poll(agents).toBe(0);
  });
});

test("an unknown name is refused with the usage, and the list names every scenario", async () => {
  expect((await play("crush")).status).toBe(2);
  const { stdout } = await play("--list");
  for (const name of ["crash", "partition", "one-way-cut", "loss", "pause", "slow-link", "full-disk", "clock-ahead"]) {
    expect(stdout).toContain(`${name} `);
  }
});
