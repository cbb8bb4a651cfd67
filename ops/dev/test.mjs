/**
 * `npm test` runs the checks and all tests. `npm test -- packages/store`, or any arguments of vitest, runs only those tests
 * without the checks. The last line is the count, in which each check is one test.
 *
 * `npm run proof` runs the long searches: files named `*.proof.test.ts`, and tests with two sizes at their full one. `npm test`
 * runs such a file only if an argument names it.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { check } from "./check.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
const isProof = process.argv[2] === "--proof";
const filters = process.argv.slice(isProof ? 3 : 2);
const suite = isProof ? "proof" : filters.some((filter) => filter.includes(".proof")) ? "all" : "quick";

const checks = filters.length === 0 && !isProof ? await check() : { passed: 0, failed: 0 };
const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", "ops/dev/vitest.config.ts", ...filters];
const env = { ...process.env, NO_COLOR: "1", PATINA_SUITE: suite, PATINA_CHECKS: `${checks.passed},${checks.failed}` };
const child = spawn(process.execPath, vitest, { cwd: root, env, stdio: "inherit" });
child.on("error", (error) => {
  process.stderr.write(`cannot start the test runner: ${error.message}\n`);
  process.exitCode = 1;
});
child.on("close", (code) => {
  process.exitCode = code === 0 && checks.failed > 0 ? 1 : (code ?? 1);
});
