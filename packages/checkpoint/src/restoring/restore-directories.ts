/**
 * Inspects an agent's data directory and its siblings for `restore.ts`, and cleans up after interrupted restores. A
 * restore builds the new state in a sibling that is named after the checkpoint's id, such as `data.restore-<id>`. It
 * keeps the old state in another sibling, which is called the quarantine.
 */
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { AppError } from "@patina/base";
import { isManifestId } from "../manifest/keys.ts";
import { exists, removeTree, unlessAbsent } from "./durable-file.ts";

/** The infix of a directory in which the new state is being built. */
export const BUILDING = ".restore-";
/** The infix of a directory whose new state is complete. */
export const READY = ".restored-";

/** The caller may create this file to keep agents out. A directory with only this file counts as empty. */
const LOCK_FILE = "lock";

/** Throws `data-dir-not-empty` if the directory holds data that may not or cannot be moved to `quarantine`. */
export async function assertReplaceable(
  dataDir: string,
  quarantine: string,
  { replace }: { readonly replace: boolean },
): Promise<void> {
  const present = (await namesIn(dataDir)).filter((name) => name !== LOCK_FILE);
  if (present.length === 0) return;
  if (!replace) {
    throw new AppError("data-dir-not-empty", `${dataDir} holds data (${present.slice(0, 5).join(", ")})`, {
      hint: `Restore into an empty directory, or with --replace, which moves it to ${quarantine}.`,
      details: { directory: dataDir },
    });
  }
  if (await exists(quarantine)) {
    throw new AppError("data-dir-not-empty", `${quarantine} exists, so ${dataDir} cannot move there`, {
      hint: "Move or delete that directory.",
      details: { directory: quarantine },
    });
  }
}

/** Deletes the directories that earlier restores left behind, apart from the path `except`. */
export async function discardLeftovers(dataDir: string, except: string | undefined): Promise<void> {
  for (const infix of [BUILDING, READY]) {
    for (const id of await leftoverCheckpointIds(dataDir, infix)) {
      const path = `${dataDir}${infix}${id}`;
      if (path !== except) await removeTree(path);
    }
  }
}

/** The checkpoints of which an earlier restore left a directory, oldest first. */
export async function leftoverCheckpointIds(dataDir: string, infix: string): Promise<string[]> {
  const start = basename(dataDir) + infix;
  const ids = (await namesIn(dirname(dataDir)))
    .filter((name) => name.startsWith(start))
    .map((name) => name.slice(start.length));
  return ids.filter(isManifestId).sort();
}

/** The size of the files in a directory; 0 if it does not exist. */
export async function bytesIn(directory: string): Promise<number> {
  const sizes = (await namesIn(directory)).map(async (name) => (await stat(join(directory, name))).size);
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}

export async function namesIn(directory: string): Promise<string[]> {
  return (await unlessAbsent(readdir(directory))) ?? [];
}
