/** Plays the table of single faults through the command that users run. */
import { fileURLToPath } from "node:url";
import { needsAll, thisPartOf } from "@patina/base/testing";
import { LAST_RELEASE, needsRealNetwork, needsRelease, runCommand, STRACE } from "@patina/testkit";
import { expect, test } from "vitest";
import { CASES } from "./cases.ts";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
const NEEDED = needsAll(needsRealNetwork("haproxy", "ss", STRACE), needsRelease(LAST_RELEASE));
const NAMES = thisPartOf(CASES).map(({ name }) => name);

test(`clients recover from ${NAMES.join(", ")}`, { ...NEEDED, timeout: 3_600_000 }, async () => {
  const { status, stdout, stderr } = await runCommand(process.execPath, [
    MAIN,
    "single-faults",
    "--only",
    NAMES.join(),
  ]);
  console.log(stdout + stderr);
  expect(stderr.match(/^FAILED: .*|^\S+ skipped: .*/gm)).toBeNull();
  expect(status).toBe(0);
});
