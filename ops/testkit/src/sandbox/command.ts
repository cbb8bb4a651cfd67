/** Runs a system program and waits for it, which takes milliseconds. */
import { spawnSync } from "node:child_process";

/** Throws the program's error output if it fails. */
export function run(program: string, args: readonly string[], input = ""): void {
  const { status, error, stderr } = spawnSync(program, args, { input, encoding: "utf8" });
  if (status === 0) return;
  throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? stderr.trim()}`);
}
