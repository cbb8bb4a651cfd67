/** Rolls a region back under traffic, through the scenario's command. */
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
  { title: "a rollback loses no request on one host", flags: ["--fleet", "one-host"] },
  { title: "a rollback loses no request on three hosts", flags: ["--fleet", "three-hosts"] },
  { title: "a rollback loses no request in two regions", flags: ["--fleet", "two-regions"] },
  { title: "a rollback with --no-keep-leased removes poisoned leased rows", flags: ["--poison-leased"] },
  { title: "the healthy workers do not wait for a dead host", flags: ["--trouble", "dead-host"] },
  { title: "the healthy workers do not wait for a frozen agent", flags: ["--trouble", "frozen-host"] },
  { title: "the healthy workers do not wait for one with a full disk", flags: ["--trouble", "full-disk"] },
  { title: "the healthy workers do not wait for one with an outdated secret", flags: ["--trouble", "old-secret"] },
  { title: "a forced rollback leaves three workers with full disks serving", flags: ["--trouble", "full-disks"] },
  { title: "every name server keeps answering if every reopening fails", flags: ["--trouble", "failed-reopening"] },
];

for (const { title, flags } of thisPartOf(RUNS)) {
  test(title, OPTIONS, async () => {
    const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "rollback", ...flags]);
    console.log(stdout + stderr);
    expect((stdout + stderr).match(/^ *FAILED.*|^\S+ skipped: .*/gm)).toBeNull();
    expect(status).toBe(0);
  });
}
