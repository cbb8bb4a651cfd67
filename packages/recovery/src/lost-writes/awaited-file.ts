/**
 * Remembers over a restart which checkpoints have writes that a member may still supply. The agent's own checkpoints soon hide them in the
 * store. A note there would not do, since agents of version 0.3.0 report every note as a loss.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { partsOfId } from "@patina/checkpoint";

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
export function writeAwaited(nodeDir: string, ids: readonly string[]): void {
  if (ids.join() === readAwaited(nodeDir).join()) return;
  const path = join(nodeDir, FILE);
  if (ids.length === 0) return rmSync(path, { force: true });
  writeFileSync(`${path}.new`, ids.map((id) => `${id}\n`).join(""));
  renameSync(`${path}.new`, path);
}
