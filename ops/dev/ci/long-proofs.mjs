/**
 * `long-proofs.mjs SECONDS [COMMIT]` runs the long proofs in the order of a commit, and starts none after so many seconds. They run one
 * at a time: an observer judges fleets by seconds, and two fleets on two cores make each other late.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { relative } from "node:path";
import { root } from "../build/step.mjs";
import { inTurn, runWhile } from "./rotation.mjs";

const VITEST = "node_modules/vitest/vitest.mjs";
const CONFIG = ["--config", "ops/dev/vitest.config.ts"];
const RELEASE = {
  name: "the tour on the oldest and the newest Node",
  command: ["npm", "run", "release", "--", "20.19.0", "26"],
};

const options = { cwd: root, env: { ...process.env, NO_COLOR: "1", PATINA_SUITE: "long" } };
const outputOf = (program, ...args) => execFileSync(program, args, { ...options, encoding: "utf8" });

const [seconds = "Infinity", commit = outputOf("git", "rev-parse", "HEAD")] = process.argv.slice(2);
const files = JSON.parse(outputOf(process.execPath, VITEST, "list", ...CONFIG, "--filesOnly", "--json"));
const proofs = files
  .map(({ file }) => relative(root, file))
  .sort((a, b) => a.localeCompare(b))
  .map((name) => ({ name, command: [process.execPath, VITEST, "run", ...CONFIG, name] }));

const { passed, failed, unreached } = runWhile(
  inTurn([...proofs, RELEASE], commit),
  () => process.uptime() < Number(seconds),
  ({ name, command: [program, ...args] }) => {
    process.stdout.write(`\nproof: ${name}\n`);
    return spawnSync(program, args, { ...options, stdio: "inherit" }).status === 0;
  },
);
for (const { name } of unreached) process.stdout.write(`not reached: ${name}\n`);
for (const { name } of failed) process.stdout.write(`FAILED: ${name}\n`);
process.stdout.write(`proofs: ${passed.length} passed, ${failed.length} failed, ${unreached.length} skipped\n`);
process.exitCode = failed.length === 0 ? 0 : 1;
