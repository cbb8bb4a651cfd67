/**
 * `npm test` runs the quick tests. `npm test -- packages/database`, or any arguments of vitest, runs only those tests.
 * The last line is the count.
 *
 * `npm run proof` runs all other files, and tests with two sizes at their full one. `npm run proof:fleets` is the part of it that CI
 * always runs. suites.ts sorts the files.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const flagged = { "--proof": "proof", "--fleets": "fleets" }[process.argv[2]];
const filters = process.argv.slice(flagged === undefined ? 2 : 3);
const named = filters.some((filter) => filter.includes(".proof")) ? "all" : "named";
const suite = flagged ?? (filters.length === 0 ? "quick" : named);

const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", "ops/dev/vitest.config.ts", ...filters];
const env = { ...process.env, NO_COLOR: "1", PATINA_SUITE: suite };
const child = spawn(process.execPath, vitest, { cwd: root, env, stdio: "inherit" });
child.on("error", (error) => {
  process.stderr.write(`cannot start the test runner: ${error.message}\n`);
  process.exitCode = 1;
});
child.on("close", (code) => {
  process.exitCode = code ?? 1;
});
