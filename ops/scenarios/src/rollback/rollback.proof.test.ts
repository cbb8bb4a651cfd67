/** Rolls the region of three back under traffic, through the command that prints the manual's figures. */
import { fileURLToPath } from "node:url";
import { thisPartOf } from "@patina/base/testing";
import { needsRealNetwork, runCommand } from "@patina/testkit";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../../dist/main.js", import.meta.url));
const OPTIONS = { ...needsRealNetwork("haproxy", "minio"), timeout: 1_200_000 };
const RUNS = [
  { title: "a rollback with --keep-leased loses no request on three hosts", flags: ["--fleet", "three-hosts"] },
  { title: "a rollback with --keep-leased loses no request in two regions", flags: ["--fleet", "two-regions"] },
  { title: "a rollback without the flag removes poisoned leased rows", flags: ["--poison-leased"] },
];

for (const { title, flags } of thisPartOf(RUNS)) {
  test(title, OPTIONS, async () => {
    const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "rollback", ...flags]);
    console.log(stdout + stderr);
    expect((stdout + stderr).match(/^ *FAILED.*|^\S+ skipped: .*/gm)).toBeNull();
    expect(status).toBe(0);
  });
}
