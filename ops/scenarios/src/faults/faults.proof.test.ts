/**
 * Plays a short fault test with a fixed seed through the command that users run: real agents, random faults, and the loss of the
 * region at the end. It is skipped with the reason where the kernel forbids namespaces or a tool is missing.
 */
import { fileURLToPath } from "node:url";
import { needsRealNetwork, runCommand } from "@patina/testkit";
import { describe, expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));

const faults = async (...args: string[]) => runCommand(process.execPath, [MAIN, "faults", ...args]);

describe("a region under random faults", needsRealNetwork(), () => {
  test("keeps every acknowledged write, and returns after it was lost", async () => {
    const { status, stdout, stderr } = await faults("--seed", "6", "--minutes", "0.4");
    expect(stdout + stderr).toContain("seed 6: ok");
    expect(status).toBe(0);
  });
});

test("an unknown kind of fault is refused with the usage", async () => {
  const { status, stderr } = await faults("--only", "earthquake");
  expect(stderr).toContain("there is no kind of fault earthquake");
  expect(stderr).toContain("usage: npm run scenarios -- faults");
  expect(status).toBe(2);
});
