/** Plays the faults that have a time limit on both fleets of First steps, through the command that users run. */
import { fileURLToPath } from "node:url";
import { thisPartOf } from "@patina/base/testing";
import { needsRealNetwork, runCommand, STRACE } from "@patina/testkit";
import { expect, test } from "vitest";
import { FIRST_STEPS_CASES } from "./cases.ts";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
const NEEDED = needsRealNetwork("haproxy", "ss", STRACE);
const NAMES = FIRST_STEPS_CASES.filter(({ mustMeetGoal }) => mustMeetGoal === true).map(({ name }) => name);

for (const fleet of thisPartOf(["three-hosts", "two-regions"])) {
  test(`the proxies of ${fleet} recover in time`, { ...NEEDED, timeout: 3_600_000 }, async () => {
    const args = [MAIN, "single-faults", "--fleet", fleet, "--only", NAMES.join()];
    const { status, stdout, stderr } = await runCommand(process.execPath, args);
    console.log(stdout + stderr);
    expect(stderr.match(/^FAILED: .*|^\S+ skipped: .*/gm)).toBeNull();
    expect(status).toBe(0);
  });
}
