/** Plays whole years on the installed package. Three consecutive seeds have every long-lasting accident. */
import { fileURLToPath } from "node:url";
import { needsAll, thisPartOf } from "@patina/base/testing";
import { LAST_RELEASE, needsRealNetwork, needsRelease, runCommand, S3_PROGRAMS } from "@patina/testkit";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
/** The command would also run without these, but it would then check less. */
const NEEDED = needsAll(needsRealNetwork("haproxy", ...S3_PROGRAMS), needsRelease(LAST_RELEASE));

test.for(thisPartOf([1, 2, 3]))("year %i breaks no promise", { ...NEEDED, timeout: 2_400_000 }, async (seed) => {
  const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "year", "--seed", String(seed)]);
  console.log(stdout + stderr);
  expect(stdout.match(/FAILED.*|^seed \d+: .*/gm)).toEqual([`seed ${seed}: ok`]);
  expect(status).toBe(0);
});
