/** Every test file's name agrees with what the file does. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { entriesOf, fitsInto, LONG_PROOFS, select } from "./entries.ts";
import { hasTrait, runsIn, suffixesOf, testFilesIn, tierOf, TIERS, TRAITS } from "./tiers.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const FILES = testFilesIn(ROOT);

function filesWith(...patterns: RegExp[]): string[] {
  return FILES.filter((path) => patterns.every((pattern) => pattern.test(readFileSync(join(ROOT, path), "utf8"))));
}

test.each([
  ["a/slow.test.ts", ["quick"]],
  ["a.proof/b.test.ts", ["quick"]],
  ["a/b.network.timed.slow.test.ts", ["slow"]],
  ["a/b.sized.test.ts", ["quick", "proof"]],
  ["a/b.sized.cpu.slow.test.ts", ["slow", "proof"]],
  ["a/b.network.proof.test.ts", ["proof"]],
])("%s runs in %j", (path, tiers) => {
  expect(TIERS.filter((tier) => runsIn(path, tier))).toEqual(tiers);
});

test("every name has only known traits, in their order, and then its tier", () => {
  const misnamed = FILES.filter((path) => {
    const expected = [...TRAITS.filter((trait) => hasTrait(path, trait)), tierOf(path)].filter((it) => it !== "quick");
    return suffixesOf(path).join() !== expected.join();
  });
  expect(misnamed).toEqual([]);
});

test("a file has `.sized` in its name exactly if it has two sizes", () => {
  expect(FILES.filter((path) => hasTrait(path, "sized"))).toEqual(filesWith(/\bsized[(<]/));
});

test("a file that starts a fleet and judges it by seconds runs alone", () => {
  const timed = filesWith(/\b(Fleet\.(start|with)|startQuietFleet)\(/, /\b(Observer\.start|expectWithin)\(/);
  expect(timed.length).toBeGreaterThan(20);
  expect(timed.filter((path) => !hasTrait(path, "timed") && tierOf(path) !== "proof")).toEqual([]);
});

test("the long proofs exist, and those with parts play only their own", () => {
  expect(FILES).toEqual(expect.arrayContaining(Object.keys(LONG_PROOFS)));
  expect(FILES.filter((path) => LONG_PROOFS[path]?.parts !== undefined)).toEqual(filesWith(/\bthisPartOf\(/));
});

test("the soak test is not started with only its hour left, even if it has never run", () => {
  const soak = select(entriesOf(FILES, []), ["an-hour"], false);
  expect([60, 90].map((minutes) => fitsInto(minutes * 60, soak, new Map()))).toEqual([false, true]);
});

test("`npm test` has the three jobs, and CI also has the README's commands and the upgrade", () => {
  const tiersOf = (name: string): string[] => FILES.filter((path) => path.includes(name)).map(tierOf);
  expect(["setup/three-jobs.", "setup/dev-fleet.", "hosts/upgrade."].flatMap(tiersOf)).toEqual([
    "quick",
    "slow",
    "slow",
  ]);
});
