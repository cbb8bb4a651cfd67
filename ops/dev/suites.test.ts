/** No test file is left out of CI for good, and a failure hides no other. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { sized } from "@patina/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { runWithin, singleFaultsOf, turnAt, turnOf, TURNS } from "./ci/rotation.mjs";
import { filesOf, runsAlone, SLOW_TESTS } from "./suites.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const filesIn = (...suites: string[]): Set<string> => new Set(suites.flatMap((suite) => filesOf(suite, ROOT).include));

test("the suites of CI have every file, and so have `npm test` and `npm run proof` together", () => {
  expect(filesIn("quick", "fleets", "long")).toEqual(filesIn("all"));
  expect(filesIn("quick", "proof")).toEqual(filesIn("all"));
});

test("for every commit, CI runs the checks, and every file that is not a proof exactly once", () => {
  const always = [...filesIn("quick"), ...filesIn("fleets")];
  const withoutProofs = (paths: string[]): string[] => paths.filter((path) => !path.endsWith(".proof.test.ts")).sort();
  expect(withoutProofs(always)).toEqual(withoutProofs([...filesIn("all")]));
  // The full build comes first, since SQLite would be compiled again after a quick one.
  const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
  const commands = read(".ci/run").match(
    /(?<=^stage ".*" )npm (run )?\S+|(?<=^start_background \d+ ).+|^finish_background/gm,
  );
  expect(commands).toEqual([
    "npm run build",
    "ops/dev/ci/background.sh",
    "npm test",
    "npm run proof:fleets",
    "finish_background",
    "npm run proof:fleets -- --project light",
    "npm run proof:fleets",
    "finish_background",
    "npm run proof:turn",
  ]);
  const background = read("ops/dev/ci/background.sh");
  expect(background).toContain("node ops/dev/check.mjs");
  const projects = read("ops/dev/vitest.config.ts").match(/(?<=name: ")\w+(?=", include)/g) ?? [];
  expect((read(".ci/run") + background).match(/(?<=--project )\w+/g)?.toSorted()).toEqual(projects.toSorted());
});

test("the release runs the slow tests as well as the quick ones", () => {
  expect(filesIn("release")).toEqual(new Set([...filesIn("quick"), ...SLOW_TESTS]));
  for (const script of ["main", "try-macos"])
    expect(readFileSync(join(ROOT, `ops/dev/release/${script}.mjs`), "utf8")).toMatch(/PATINA_SUITE\W+release"/);
});

test.each(["quick", "fleets", "release"])("the suite %s runs tests at their quick size", (suite) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("PATINA_SUITE", suite);
  expect(sized("quick", "full")).toBe("quick");
});

test("`npm test` has the three jobs and the README's commands, and CI always has the upgrade", () => {
  expect(filesIn("quick")).toContain("ops/e2e/src/setup/three-jobs.test.ts");
  expect(filesIn("quick")).toContain("ops/e2e/src/setup/dev-fleet.test.ts");
  expect(filesIn("fleets")).toContain("ops/e2e/src/hosts/upgrade.proof.test.ts");
});

test("a file that starts a fleet and judges it by seconds runs alone, wherever it lies", () => {
  const isTimed = (path: string): boolean => {
    const text = readFileSync(join(ROOT, path), "utf8");
    return /\b(Fleet\.(start|with)|startQuietFleet)\(/.test(text) && /\b(Observer\.start|expectWithin)\(/.test(text);
  };
  const files = [...filesIn("all")].filter(isTimed);
  expect(files.length).toBeGreaterThan(20);
  expect(files.filter((path) => !runsAlone(path, ROOT))).toEqual([]);
  expect(runsAlone("ops/e2e/src/region/row-writes.test.ts", ROOT)).toBe(false);
});

test("all commits of a day have the same long proofs, and the days of a fortnight have each proof once", () => {
  const turnOn = (day: number, time: string): number => turnAt(Date.parse(`2027-03-${10 + day}T${time}Z`) / 1000);
  expect(turnOn(0, "00:00:00")).toBe(turnOn(0, "23:59:59"));
  const proofs = [...filesIn("long")];
  const ofTurns = Array.from({ length: TURNS }, (_, day) =>
    proofs.filter((name) => turnOf(name) === turnOn(day, "12:00:00")),
  );
  expect(ofTurns.flat().toSorted()).toEqual(proofs.toSorted());
});

test("the last turn still has a case of the table of single faults, and no turn has more than two", () => {
  const casesOf = (turn: number): string[] => {
    const [program, ...args] = singleFaultsOf(turn).command;
    return execFileSync(program, [...args, "--list"], { cwd: ROOT, encoding: "utf8" })
      .trim()
      .split("\n");
  };
  expect(casesOf(TURNS)[0]).toMatch(/^[a-z-]+ /);
  expect(casesOf(1).length).toBeLessThanOrEqual(2);
});

const run = (stages: string) =>
  spawnSync("bash", ["-c", `source ops/dev/ci/stages.sh; ${stages}; report`], { cwd: ROOT, encoding: "utf8" });

test("CI runs the stages after a failed one, and ends with what has failed", () => {
  const failed = run(
    "stage one sh -c 'echo FAILED: a test; exit 3'; stage two echo has run; stage three sh -c 'exit 1'",
  );
  expect(failed.stdout).toContain("has run");
  expect(failed.stdout).toMatch(/== failed\none ended with status 3\n {2}FAILED: a test\nthree ended with status 1\n$/);
  expect(run("stage one echo NOT REACHED: a proof").stdout).toMatch(/in all\nNOT REACHED: a proof\n$/);
  expect([failed.status, run("stage one echo FAILED is only a word here").status]).toEqual([1, 0]);
});

test("CI ends with the sum of its stages' counts, and reports a failure in the background", () => {
  const { stdout, status } = run(
    "start_background 19 sh -c 'echo FAILED: a package; exit 4'; stage one echo 2 passed, 0 failed, 1 skipped; " +
      "finish_background two; stage three echo 5 passed, 1 failed, 0 skipped",
  );
  expect(stdout).toMatch(/two ended with status 4\n {2}FAILED: a package\n\n7 passed, 1 failed, 1 skipped\n$/);
  expect(status).toBe(1);
});

test("a failure stops no other proof, and those that come too late are named", () => {
  let left = 2;
  const outcome = runWithin(
    ["a", "b", "c"],
    () => left--,
    (proof: string) => (proof === "a" ? "failed" : "passed"),
  );
  expect(outcome).toEqual({ failed: ["a"], passed: ["b"], unreached: ["c"] });
});
