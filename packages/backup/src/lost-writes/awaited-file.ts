/**
 * Remembers over a restart which checkpoints have writes that a member may still supply. The agent's own checkpoints soon hide them in the
 * store. A note there would not do, since agents of version 0.3.0 report every note as a loss.
 */
import { readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { partsOfId } from "@patina/checkpoint";
import { writeInBackground } from "@patina/system";

const FILE = "awaited-checkpoints";

/** A missing or unreadable file names none. */
export function readAwaited(nodeDir: string): string[] {
  try {
    return readFileSync(join(nodeDir, FILE), "utf8")
      .split("\n")
      .filter((id) => partsOfId(id) !== undefined);
  } catch {
    return [];
  }
}

/** Throws as the file system does. */
export async function writeAwaited(nodeDir: string, ids: readonly string[]): Promise<void> {
  if (ids.join() === readAwaited(nodeDir).join()) return;
  const path = join(nodeDir, FILE);
  if (ids.length === 0) await rm(path, { force: true });
  else await writeInBackground(path, ids.map((id) => `${id}\n`).join(""));
}
