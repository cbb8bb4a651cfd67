/** Runs the programs that build and try a release. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
export const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
/** Has the packages, and the downloads that the next run can use again. */
export const out = join(root, "release");
mkdirSync(out, { recursive: true });

/**
 * Returns the output. Throws with all output if the program fails.
 * @param {string} file
 * @param {string[]} args
 * @param {{ env?: NodeJS.ProcessEnv, cwd?: string, uid?: number, gid?: number, timeout?: number }} options
 */
export function run(file, args, { env, ...options } = {}) {
  /** @type {import("node:child_process").ExecFileSyncOptionsWithStringEncoding} */
  const usual = { cwd: root, stdio: ["ignore", "pipe", "pipe"], encoding: "utf8", maxBuffer: 1 << 28 };
  try {
    return execFileSync(file, args, { ...usual, env: { ...process.env, ...env }, ...options }).trim();
  } catch (cause) {
    throw new Error(`${cause.message.slice(-4000)}\n${cause.stdout?.slice(-2000) ?? ""}`, { cause: cause.code });
  }
}

export function say(text) {
  process.stdout.write(`${text}\n`);
}

/** Node's arguments for the quick and slow tiers, without the fleets and simulations that take most of their time. */
export const RELEASE_TESTS = [
  "ops/dev/test.mjs",
  ..."packages/ regional/src/ global/src/ ops/bench/ ops/cli/ ops/dev/ ops/manual/ ops/testkit/".split(" "),
  ..."sim/src/explore/ setup/three-jobs setup/dev-fleet".split(" "),
];
