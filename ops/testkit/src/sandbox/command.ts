/** Runs a system program and waits for it, which takes milliseconds. */
import { spawnSync } from "node:child_process";

/** Returns the program's output, or throws its error output if it fails. */
export function run(program: string, args: readonly string[], input = ""): string {
  const { status, error, stdout, stderr } = spawnSync(program, args, { input, encoding: "utf8" });
  if (status === 0) return stdout;
  throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? stderr.trim()}`);
}
