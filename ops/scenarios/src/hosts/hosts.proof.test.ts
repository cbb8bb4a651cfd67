/**
 * Follows two runbooks on separate machines, through the command that follows all of them. They are the ones whose data lies on
 * other machines than the reader's.
 */
import { fileURLToPath } from "node:url";
import { skipBecause } from "@patina/base/testing";
import { runCommand, whyNoSandbox } from "@patina/testkit";
import { expect, test } from "vitest";
import { configureExample } from "./example-config.js";

const MAIN = fileURLToPath(new URL("../../dist/main.js", import.meta.url));

test("runbooks hold on separate machines", { timeout: 240_000, ...skipBecause(whyNoSandbox()) }, async () => {
  const { status, stdout } = await runCommand(process.execPath, [MAIN, "bad-data", "lost-region"]);
  expect(stdout).toContain("bad-data: ok");
  expect(stdout).toContain("lost-region: ok");
  expect(status).toBe(0);
});

test(
  "nine bare machines become a fleet, which changes its regions and keys",
  { timeout: 600_000, ...skipBecause(whyNoSandbox()) },
  async () => {
    const { status, stdout } = await runCommand(process.execPath, [MAIN, "life"]);
    expect(stdout).toContain("ok: nine machines are a fleet");
    expect(stdout).toContain("work with enforced access");
    expect(stdout).toContain("regions were added, split and retired");
    expect(status).toBe(0);
  },
);

test("an example configuration is changed only where it says so", () => {
  expect(() => configureExample("global", "global", { "gossip.address": "0.0.0.0:1" })).toThrow(
    "gossip.advertise has to be changed",
  );
});
