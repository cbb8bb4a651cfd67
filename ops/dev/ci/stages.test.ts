/** CI leaves out no test of its tiers, and a failure hides no other. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needsLinux } from "@patina/base/testing";
import { expect, test } from "vitest";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

test("for every commit, CI runs the checks, the quick tier, and each lane of the slow tier once", () => {
  const [main, background] = [read(".ci/run"), read("ops/dev/ci/background.sh")];
  expect(main.match(/(?<=^stage ".*" )npm .+/gm)?.slice(0, 2)).toEqual(["npm run build", "npm test"]);
  const named = (call: string) => main.match(new RegExp(`(?<=^${call} )"[^"]+"`, "gm"))?.toSorted();
  expect(named("finish_background")).toEqual(named("start_background"));
  expect(main).toMatch(/^start_background .* ops\/dev\/ci\/background\.sh$/m);
  expect(main).toContain("\nexport CI=true PATINA_NO_SKIPS=1\n");
  expect(background).toContain("node ops/dev/check.mjs");
  const lanes = read("ops/dev/vitest.config.ts").match(/\w+(?=: \{ maxWorkers)/g) ?? [];
  expect((main + background).match(/(?<=--project ')\w+(?=\*')/g)?.toSorted()).toEqual(lanes.toSorted());
});

const LINUX = needsLinux("the bash of CI, which is newer than a Mac's");

const run = (stages: string) =>
  spawnSync("bash", ["-c", `source ops/dev/ci/stages.sh; ${stages}; report`], { cwd: ROOT, encoding: "utf8" });

test("CI runs the stages after a failed one, and ends with what has failed", LINUX, () => {
  const failed = run(
    "stage one sh -c 'echo FAILED: a test; exit 3'; stage two echo has run; stage three sh -c 'exit 1'",
  );
  expect(failed.stdout).toContain("has run");
  expect(failed.stdout).toMatch(/== failed\none ended with status 3\n {2}FAILED: a test\nthree ended with status 1\n$/);
  expect([failed.status, run("stage one echo FAILED is only a word here").status]).toEqual([1, 0]);
});

test("CI ends with the sum of its stages' counts, and reports a failure in the background", LINUX, () => {
  const { stdout, status } = run(
    "start_background two 19 sh -c 'echo FAILED: a package; exit 4'; stage one echo 2 passed, 0 failed, 1 skipped; " +
      "finish_background two; stage three echo 5 passed, 1 failed, 0 skipped",
  );
  expect(stdout).toMatch(/two ended with status 4\n {2}FAILED: a package\n\n7 passed, 1 failed, 1 skipped\n$/);
  expect(status).toBe(1);
});
