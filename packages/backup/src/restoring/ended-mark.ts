/**
 * An empty file by which an agent tells its next start that the store has a newer generation. Without it, a slow store would cause a loop:
 * each start would give up on the store, and each run would hear of the generation and end. The mark only buys time, and the store decides.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FILE = "generation-over";

export function markEnded(nodeDir: string): void {
  writeFileSync(join(nodeDir, FILE), "");
}

/** A mark counts for one start, so that a store which hangs from then on does not delay every later one. */
export function takeEndedMark(nodeDir: string): boolean {
  const path = join(nodeDir, FILE);
  if (!existsSync(path)) return false;
  rmSync(path);
  return true;
}
