/** Rolls the region of three back under traffic, through the command that prints the manual's figures. */
import { fileURLToPath } from "node:url";
import { thisPartOf } from "@patina/base/testing";
import { needsRealNetwork, runCommand } from "@patina/testkit";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
const OPTIONS = { ...needsRealNetwork("haproxy", "minio"), timeout: 1_200_000 };

interface Proof {
  readonly title: string;
  readonly flags: readonly string[];
}

const RUNS: readonly Proof[] = [
  { title: "a rollback with --keep-leased loses no request on three hosts", flags: ["--fleet", "three-hosts"] },
  { title: "a rollback with --keep-leased loses no request in two regions", flags: ["--fleet", "two-regions"] },
  { title: "a rollback without the flag removes poisoned leased rows", flags: ["--poison-leased"] },
  ...troubled("a worker with a full disk", "full-disk", { "three-hosts": "first", "two-regions": "last" }),
  ...troubled("a worker with an outdated secret", "old-secret", { "three-hosts": "second", "two-regions": "first" }),
  ...troubled("a host that dies in its turn", "dead-host", { "three-hosts": "first", "two-regions": "second" }),
  { title: "a forced rollback leaves three workers with full disks serving", flags: ["--trouble", "full-disks"] },
];

/** Each fleet has the troubled worker at another position in the line, so that few runs cover all three. */
function troubled(what: string, trouble: string, positions: Readonly<Record<string, string>>): Proof[] {
  return Object.entries(positions).map(([fleet, position]) => ({
    title: `a rollback is safe on ${fleet} despite ${what}`,
    flags: ["--fleet", fleet, "--trouble", trouble, "--position", position],
  }));
}

for (const { title, flags } of thisPartOf(RUNS)) {
  test(title, OPTIONS, async () => {
    const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "rollback", ...flags]);
    console.log(stdout + stderr);
    expect((stdout + stderr).match(/^ *FAILED.*|^\S+ skipped: .*/gm)).toBeNull();
    expect(status).toBe(0);
  });
}
