/**
 * Finds the salvage files on an agent's host, which hold rows that a restore discarded. A file is pending until an
 * operator has replayed or dismissed it. A rollback starts a new generation N, and moves the old data directory aside.
 *
 *   NODE_DIR/state.abandoned-N.ndjson                   rows of a database that an earlier release abandoned
 *   NODE_DIR.replaced-by-generation-N/salvage.ndjson    rows that an operator's rollback reverted
 *   NODE_DIR.replaced-by-…-N/salvage.late.ndjson        those of them that this agent acknowledged after the commit
 *   NODE_DIR.replaced-by-…-N/unsaved-rows.json          the marker that those two files are still to be written
 *   NODE_DIR.replaced-by-…-N/saved-rows.json            the same marker, once they are complete
 *   NODE_DIR/salvage.refused-ID.ndjson                  rows of a checkpoint that a restore rejected
 *   NODE_DIR/salvage.leased.ndjson                      leased rows that did not fit the restored database
 *   NODE_DIR/salvage.equal-keys-ID.ndjson               rows that the repair of a table with equal keys removed
 *   FILE.dismissed                                      the size and time of FILE when it was dismissed
 */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { SalvageFile } from "@patina/api";

export interface PendingFile extends Omit<SalvageFile, "id"> {
  /** The file's size and modification time, which change if it is rewritten. */
  readonly version: string;
}

export const REVERTED_ROWS_FILE = "salvage.ndjson";
export const LATE_ROWS_FILE = "salvage.late.ndjson";
export const UNSAVED_MARKER = "unsaved-rows.json";
export const SAVED_MARKER = "saved-rows.json";

/** A data directory that was moved aside when `generation` began. */
export interface OldDirectory {
  readonly path: string;
  readonly generation: number;
}

const SALVAGE_FILE = /^(salvage|state\.).*\.ndjson$/;
const REPLACED = ".replaced-by-generation-";

/**
 * Lists the pending files in the current and the old data directories. This function runs every second, so it does not
 * read the salvaged rows.
 */
export function findPendingFiles(nodeDir: string): PendingFile[] {
  const old = findOldDirectories(nodeDir).flatMap(({ path, generation }) => pendingIn(path, generation || null));
  return [...pendingIn(nodeDir, null), ...old];
}

/** The generation is 0 if an operator has renamed the directory so that it has no number. */
export function findOldDirectories(nodeDir: string): OldDirectory[] {
  const parentDir = dirname(nodeDir);
  const prefix = basename(nodeDir) + REPLACED;
  return (unlessUnreadable(() => readdirSync(parentDir)) ?? [])
    .filter((name) => name.startsWith(prefix))
    .map((name) => ({ path: join(parentDir, name), generation: Number.parseInt(name.slice(prefix.length), 10) || 0 }));
}

/** Lists the old directories whose reverted rows are still to be saved. They must not be deleted. */
export function findUnsavedDirectories(nodeDir: string): OldDirectory[] {
  return findOldDirectories(nodeDir).filter(({ path }) => existsSync(join(path, UNSAVED_MARKER)));
}

/**
 * Lists the pending files in one directory. `generation` identifies the rollback that moved the directory aside, and is
 * null for the current data directory.
 */
function pendingIn(dir: string, generation: number | null): PendingFile[] {
  const present = unlessUnreadable(() => readdirSync(dir)) ?? [];
  // A marker in the current directory is left from a switch that was undone, which has reverted nothing.
  const isVoid = present.includes(UNSAVED_MARKER) || (generation === null && present.includes(SAVED_MARKER));
  const ignored = isVoid ? [REVERTED_ROWS_FILE, LATE_ROWS_FILE] : [];
  const names = present.filter((name) => SALVAGE_FILE.test(name) && !ignored.includes(name));
  return names.flatMap((name) => {
    const path = join(dir, name);
    const stats = unlessUnreadable(() => statSync(path));
    if (stats === undefined || !stats.isFile() || stats.size === 0) return [];
    const version = `${stats.size} ${stats.mtime.toISOString()}\n`;
    if (unlessUnreadable(() => readFileSync(`${path}.dismissed`, "utf8")) === version) return [];
    // `rollback` names the rollback that discarded the rows on purpose, and is null if the loss was unintended. Apart
    // from the late rows, any other file was in the directory before the rollback.
    const rollback = name === REVERTED_ROWS_FILE ? generation : null;
    const late = name === LATE_ROWS_FILE && generation !== null && { after_rollback: generation };
    return [{ path, version, bytes: stats.size, rollback, ...late }];
  });
}

function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    // Operators delete old directories at any time, and the agent may not be allowed to list the parent directory.
    return undefined;
  }
}
