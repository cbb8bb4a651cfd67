/** No test file is left out of CI for good. */
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { inTurn, runWhile } from "./ci/rotation.mjs";
import { filesOf } from "./suites.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const filesIn = (...suites: string[]): Set<string> => new Set(suites.flatMap((suite) => filesOf(suite, ROOT).include));

test("the suites of CI have every file, and so have `npm test` and `npm run proof` together", () => {
  expect(filesIn("quick", "fleets", "long")).toEqual(filesIn("all"));
  expect(filesIn("quick", "proof")).toEqual(filesIn("all"));
});

test("`npm test` has the three jobs, and CI always has the upgrade", () => {
  expect(filesIn("quick")).toContain("ops/e2e/src/setup/three-jobs.test.ts");
  expect(filesIn("fleets")).toContain("ops/e2e/src/hosts/upgrade.proof.test.ts");
});

test("every proof is the first for some commit", () => {
  expect(["0", "1", "b"].map((commit) => inTurn(["a", "b", "c"], commit).join(""))).toEqual(["abc", "bca", "cab"]);
});

test("a failure stops no other proof, and those that come too late are named", () => {
  let left = 2;
  const outcome = runWhile(
    ["a", "b", "c"],
    () => left-- > 0,
    (proof: string) => proof !== "a",
  );
  expect(outcome).toEqual({ failed: ["a"], passed: ["b"], unreached: ["c"] });
});
