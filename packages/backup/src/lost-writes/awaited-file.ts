/**
 * An agent may find a checkpoint (backup) with writes that it lacks, for example one that a partitioned host took. The
 * agent must keep track of that checkpoint until the writes arrive. After a restart it would not find the checkpoint
 * again, because it scans only the newest ones, so it saves the ids in a file in its data directory. Of each series of
 * such checkpoints, only the last one (the "tip") is saved.
 */
import { readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { partsOfId } from "@patina/checkpoint";
import { writeInBackground } from "@patina/system";

const FILE = "awaited-checkpoints";

/** Returns the ids in the file, or an empty list if the file is missing or unreadable. */
export function readSavedTipIds(nodeDir: string): string[] {
  try {
    return readFileSync(join(nodeDir, FILE), "utf8")
      .split("\n")
      .filter((id) => partsOfId(id) !== undefined);
  } catch {
    return [];
  }
}

/** Updates the file if the ids have changed. File system errors are thrown. */
export async function saveTipIds(nodeDir: string, ids: readonly string[]): Promise<void> {
  if (ids.join() === readSavedTipIds(nodeDir).join()) return;
  const path = join(nodeDir, FILE);
  if (ids.length === 0) await rm(path, { force: true });
  else await writeInBackground(path, ids.map((id) => `${id}\n`).join(""));
}
