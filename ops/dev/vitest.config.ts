/** Runs the tests from the repository's root, in two processes that each take one file after another. */
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { filesOf } from "./suites.js";

/**
 * Starts long simulations first, since they would otherwise run last on one core. Scenarios with real agents have deadlines in
 * seconds, so they run beside a simulation, and not beside tests that start a dozen agents.
 */
const FIRST = ["/seeds.", "/real.proof.", "/faults.proof.", "/hosts.proof.", "/tier-seeds."];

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

export default defineConfig({
  root,
  cacheDir: "node_modules/.cache/vitest",
  test: {
    ...filesOf(process.env["PATINA_SUITE"], root), // test.mjs sets it.
    pool: "forks",
    maxWorkers: 2,
    // Separate processes and modules for each file would take a tenth longer.
    isolate: false,
    sequence: { sequencer: LongFirst },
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
    reporters: ["default", "./ops/dev/summary-reporter.ts"],
  },
});
