/** Runs the tests from the repository's root, first two files at a time, and then one by one those that judge by seconds. */
import { fileURLToPath } from "node:url";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { BaseSequencer, type ProjectConfig, type TestSpecification } from "vitest/node";
import { sandboxPool } from "./sandbox-pool.js";
import { filesOf, isLight, onlyComputes, runsAlone } from "./suites.js";

/** Starts long simulations first, since they would otherwise run last on one core. */
const FIRST = ["/seeds.", "/tier-seeds."];

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const place = FIRST.findIndex((name) => moduleId.includes(name));
      return place === -1 ? FIRST.length : place;
    };
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

const root = fileURLToPath(new URL("../..", import.meta.url));
const { include, exclude } = filesOf(process.env["PATINA_SUITE"], root); // test.mjs sets it.

/** Files with `.network.` in their name run in a sandbox. */
const inSandbox = include.filter((path) => path.includes(".network."));
const alone = include.filter((path) => runsAlone(path, root) && !inSandbox.includes(path));
/** CI runs these at the lowest priority, beside the pairs. */
const computing = include.filter(onlyComputes);
/** CI runs these at a low priority, beside the files that run alone. */
const light = include.filter(isLight);
const inPairs = include.filter((path) => !runsAlone(path, root) && !onlyComputes(path) && !isLight(path));
/** This only ends a test that hangs. At the lowest priority, a test may get no CPU time for minutes. */
const PATIENT = { testTimeout: 1_800_000, hookTimeout: 1_800_000 };

const cacheDir = "node_modules/.cache/vitest";
const SHARED: ProjectConfig = {
  exclude,
  // Built files are not transformed, because simulations would be a sixth slower.
  server: { deps: { external: [/\/dist\//] } },
  // Simulations create much garbage, and two of them use both cores. Concurrent garbage collection would take a tenth of the
  // time.
  execArgv: ["--max-semi-space-size=64", "--single-threaded-gc"],
  tags: [
    { name: "needs-program", description: "Runs a program that Debian's base system does not have." },
    { name: "parser", description: "Feeds a parser damaged input, for PATINA_FUZZ_SECONDS if that is set." },
  ],
  // These only end a test that hangs. Bulk writes take 45 s beside another test, so one minute failed on busy machines.
  testTimeout: 180_000,
  hookTimeout: 180_000,
  // The default of one second fails a right outcome on a busy machine.
  expect: { poll: { timeout: 20_000 } },
};

/** The projects run one after the other. */
function inOrder(...projects: ProjectConfig[]): TestProjectInlineConfiguration[] {
  return projects.map((test, n) => ({ root, cacheDir, test: { ...SHARED, ...test, sequence: { groupOrder: n + 1 } } }));
}

export default defineConfig({
  root,
  cacheDir,
  test: {
    projects: inOrder(
      // Separate processes and modules for each file would take a tenth longer.
      { name: "pairs", include: inPairs, maxWorkers: 2, pool: "forks", isolate: false },
      { name: "computing", include: computing, maxWorkers: 2, pool: "forks", isolate: false, ...PATIENT },
      { name: "light", include: light, maxWorkers: 1, pool: "forks", isolate: false },
      // One process would get all these files at once, and its death would end the rest of them.
      { name: "alone", include: alone, maxWorkers: 1, pool: "forks", isolate: true },
      { name: "network", include: inSandbox, maxWorkers: 1, pool: sandboxPool },
    ),
    sequence: { sequencer: LongFirst },
    reporters: ["default", "./ops/dev/summary-reporter.ts"],
  },
});
