/**
 * An agent that keeps serving after its cluster was restored leaves an empty marker file in its data directory. The
 * start that finally replaces the data then knows that the rows written since the commit were not reverted on purpose.
 * The marker survives restarts, and is moved away with the old directory.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { removeDurably, writeDurably } from "@patina/system";

const FILE = "left-behind";

/** Safe to repeat. Throws if the disk is not writable. */
export function markLeftBehind(nodeDir: string): void {
  writeDurably(join(nodeDir, FILE), "");
}

/** Call this if the agent turns out not to have missed a restore. */
export function unmarkLeftBehind(nodeDir: string): void {
  removeDurably(join(nodeDir, FILE));
}

export function isMarkedLeftBehind(nodeDir: string): boolean {
  return existsSync(join(nodeDir, FILE));
}
