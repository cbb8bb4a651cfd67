/**
 * Plays a short fault test with a fixed seed through the command that users run: real agents, random faults, and the loss of the
 * region at the end. It is skipped with the reason where the kernel forbids namespaces or a tool is missing.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { skipBecause } from "@patina/base/testing";
import { whyNoSandbox } from "@patina/testkit";
import { describe, expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../../dist/main.js", import.meta.url));

async function faults(...args: string[]): Promise<{ code: number; said: string }> {
  const child = spawn(process.execPath, [MAIN, "faults", ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const [[code], said, errors] = await Promise.all([
    once(child, "close") as Promise<[number]>,
    text(child.stdout),
    text(child.stderr),
  ]);
  return { code, said: said + errors };
}

describe("a region under random faults", skipBecause(whyNoSandbox()), () => {
  test("keeps every acknowledged write, and returns after it was lost", { timeout: 300_000 }, async () => {
    const { code, said } = await faults("--seed", "6", "--minutes", "0.4");
    expect(said).toContain("seed 6: ok");
    expect(code).toBe(0);
  });
});

test("an unknown kind of fault is refused with the usage", async () => {
  const { code, said } = await faults("--only", "earthquake");
  expect(said).toContain("there is no kind of fault earthquake");
  expect(said).toContain("usage: npm run scenarios -- faults");
  expect(code).toBe(2);
});
