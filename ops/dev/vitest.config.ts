/** Runs the tests of the tiers in `PATINA_TIERS`, from the repository's root. */
import { fileURLToPath } from "node:url";
import { hasTrait, runsIn, testFilesIn, tierOf, TIERS } from "@patina/proofs";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import type { ProjectConfig } from "vitest/node";
import { sandboxPool } from "./sandbox-pool.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const cacheDir = "node_modules/.cache/vitest";
const tiers = TIERS.filter((tier) => process.env["PATINA_TIERS"]?.includes(tier) ?? true);
/** The proof runner names its one file, since searching for all of them takes longer than many tests. */
const onlyFile = process.env["PATINA_TEST_FILE"];
const files = (onlyFile === undefined ? testFilesIn(root) : [onlyFile]).filter((path) =>
  tiers.some((tier) => runsIn(path, tier)),
);

const COMMON: ProjectConfig = {
  // Node loads everything but the test files itself, because transformed simulations would be a sixth slower.
  server: { deps: { external: [/(?<!\.test)\.ts$/] } },
  // Otherwise, every thread and process that a test starts would strip the types of its modules again. A command
  // that opens a bucket without an access key must not ask the computer's cloud for a role.
  env: { NODE_COMPILE_CACHE: `${root}node_modules/.cache/compiled`, AWS_EC2_METADATA_DISABLED: "true" },
  // Simulations create much garbage, and two of them use both cores. Concurrent garbage collection would take a tenth of the
  // time.
  execArgv: ["--max-semi-space-size=64", "--single-threaded-gc"],
  tags: [
    { name: "needs-program", description: "Runs a program that Debian's base system does not have." },
    { name: "parser", description: "Feeds a parser damaged input, for PATINA_FUZZ_SECONDS if that is set." },
  ],
  // These only end a test that hangs, so they allow for a busy computer.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  // The default of one second fails a right outcome on a busy machine.
  expect: { poll: { timeout: 20_000 } },
};

/** The files of a lane share the computer, and the lanes run one after the other. */
const LANES = {
  // These files often wait for sockets and timers, so three fill two cores. A process for each would take a tenth longer.
  light: { maxWorkers: 3, isolate: false },
  fleets: { maxWorkers: 2, isolate: false },
  // At CI's lowest priority, a test may get no CPU time for minutes.
  cpu: { maxWorkers: 2, isolate: false, testTimeout: 1_800_000, hookTimeout: 1_800_000 },
  // One process would get all these files at once, and its death would end the rest of them.
  timed: { maxWorkers: 1, isolate: true },
} satisfies Record<string, ProjectConfig>;

const WITH_FLEETS = /^(ops\/(e2e|scenarios)|packages\/daemon\/src\/proof)\//;

const SANDBOXED: ProjectConfig = {
  pool: sandboxPool,
  isolate: true,
  globalSetup: tiers.includes("proof") ? ["ops/dev/sandbox-setup.ts"] : [],
};

function laneOf(path: string): keyof typeof LANES {
  if (hasTrait(path, "cpu")) return "cpu";
  if (hasTrait(path, "timed") || tierOf(path) === "proof") return "timed";
  return tierOf(path) === "slow" && WITH_FLEETS.test(path) ? "fleets" : "light";
}

const projects = Object.entries(LANES).flatMap(([lane, settings], place): TestProjectInlineConfiguration[] => {
  const common = { ...COMMON, ...settings, sequence: { groupOrder: place + 1 } };
  const filesOf = (isSandboxed: boolean): string[] =>
    files.filter((path) => laneOf(path) === lane && hasTrait(path, "network") === isSandboxed);
  return [
    { ...common, name: lane, include: filesOf(false), pool: "forks" },
    { ...common, name: `${lane}-network`, include: filesOf(true), ...SANDBOXED },
  ].flatMap((test) => (test.include?.length === 0 ? [] : { root, cacheDir, test }));
});

export default defineConfig({
  root,
  cacheDir,
  test: { projects, reporters: ["default", "./ops/dev/summary-reporter.ts"] },
});
