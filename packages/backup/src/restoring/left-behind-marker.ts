/**
 * An agent that keeps serving after its cluster was restored leaves an empty marker file in its data directory. The
 * start that finally replaces the data then knows that the rows written since the commit were not reverted on purpose.
 * The marker survives restarts, and is moved away with the old directory.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FILE = "left-behind";

/** Safe to repeat. Throws if the disk is not writable. */
export function markLeftBehind(nodeDir: string): void {
  writeFileSync(join(nodeDir, FILE), "");
}

/** Call this if the agent turns out not to have missed a restore. */
export function unmarkLeftBehind(nodeDir: string): void {
  rmSync(join(nodeDir, FILE), { force: true });
}

export function isMarkedLeftBehind(nodeDir: string): boolean {
  return existsSync(join(nodeDir, FILE));
}
