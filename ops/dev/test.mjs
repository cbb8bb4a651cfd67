/**
 * `npm test` runs the quick tier, and `npm run test:slow` the slow one. Further arguments go to vitest. With any of them,
 * `npm test` selects from both tiers. After `--proof`, or if an argument contains `.proof`, it selects from all three and
 * uses the full sizes. It then runs on the packaged Node.js, as the other commands for proofs do.
 */
import { spawn, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const given = process.argv.slice(2);
const args = given.filter((arg) => arg !== "--slow" && arg !== "--proof");

function tiers() {
  if (given.includes("--slow")) return "slow";
  if (given.some((arg) => arg === "--proof" || arg.includes(".proof"))) return "quick,slow,proof";
  return args.length === 0 ? "quick" : "quick,slow";
}

/** No test under `packages/` runs a bundled program, so a run of only those need not wait for the bundler. */
const isOfPackages =
  args[0]?.startsWith("packages/") &&
  args.every((arg, at) => arg.startsWith("packages/") || [arg, args[at - 1]].includes("-t"));
const purpose = isOfPackages ? "tools" : "develop";
const { status } = spawnSync(process.execPath, ["ops/dev/ready.mjs", purpose], { cwd: root, stdio: "inherit" });
if (status !== 0) process.exit(status ?? 1);

const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", "ops/dev/vitest.config.ts", ...args];
const env = { ...process.env, NO_COLOR: "1", PATINA_TIERS: tiers() };
const node = env.PATINA_TIERS.includes("proof") ? "ops/dev/on-packaged-node.sh" : process.execPath;
const child = spawn(node, vitest, { cwd: root, env, stdio: "inherit" });
child.on("error", (error) => {
  process.stderr.write(`cannot start the test runner: ${error.message}\n`);
  process.exitCode = 1;
});
child.on("close", (code) => {
  process.exitCode = code ?? 1;
});
