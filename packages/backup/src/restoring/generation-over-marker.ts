/**
 * When an agent learns that its cluster was restored, it leaves an empty marker file and exits. The marker tells the
 * next start to wait for the object store, instead of giving up after a few seconds. Without it, a slow store would
 * cause a restart loop: each start would time out and use the old data, and each run would then learn of the restore
 * and exit. The marker only extends the wait, and the store still decides whether the data is replaced.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FILE = "generation-over";

export function writeGenerationOverMarker(nodeDir: string): void {
  writeFileSync(join(nodeDir, FILE), "");
}

/** Returns whether the marker exists, and deletes it, so that a store which keeps hanging delays only one start. */
export function takeGenerationOverMarker(nodeDir: string): boolean {
  const path = join(nodeDir, FILE);
  if (!existsSync(path)) return false;
  rmSync(path);
  return true;
}
