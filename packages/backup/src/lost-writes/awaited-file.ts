/**
 * Keeps a file in the data directory with the ids of checkpoints whose writes this agent lacks, but may still receive
 * from a member. Without the file, a restarted agent would forget them, because its own newer checkpoints soon hide
 * them in the store's listing. The ids cannot be recorded under `lost/` in the store instead, because agents of 0.3.0
 * report every record there as data loss.
 */
import { readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { partsOfId } from "@patina/checkpoint";
import { writeInBackground } from "@patina/system";

const FILE = "awaited-checkpoints";

/** Returns the ids in the file, or an empty list if the file is missing or unreadable. */
export function readAwaited(nodeDir: string): string[] {
  try {
    return readFileSync(join(nodeDir, FILE), "utf8")
      .split("\n")
      .filter((id) => partsOfId(id) !== undefined);
  } catch {
    return [];
  }
}

/** Updates the file if the ids have changed. File system errors are thrown. */
export async function writeAwaited(nodeDir: string, ids: readonly string[]): Promise<void> {
  if (ids.join() === readAwaited(nodeDir).join()) return;
  const path = join(nodeDir, FILE);
  if (ids.length === 0) await rm(path, { force: true });
  else await writeInBackground(path, ids.map((id) => `${id}\n`).join(""));
}
