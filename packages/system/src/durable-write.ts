/**
 * File operations whose result is on disk when they return. If the power fails earlier, a file has either its old
 * content or the new one, and is never partly written or empty. These functions block the thread, so a running agent
 * uses `BackgroundFile` for routine writes.
 */
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Replaces a file atomically. By default, the mode follows the umask, and the owner is the process's user. Throws
 * EPERM, without changing the file, if the process is not allowed to give it to `owner`.
 */
export function writeDurably(path: string, text: string, mode?: number, owner?: Owner): void {
  const temporaryPath = `${path}.new`;
  const file = openSync(temporaryPath, "w", mode);
  try {
    if (owner !== undefined) fchownSync(file, owner.uid, owner.gid);
    // A temporary file that a killed process left behind would otherwise keep its old mode.
    if (mode !== undefined) fchmodSync(file, mode);
    writeFileSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  moveDurably(temporaryPath, path);
}

/** Renames a file or directory whose content is already on disk, and syncs the directory that receives it. */
export function moveDurably(from: string, to: string): void {
  renameSync(from, to);
  syncToDisk(dirname(to));
}

/** Creates a directory and its missing parents. An existing directory costs no sync. */
export function makeDirectoryDurably(path: string, mode?: number): void {
  const topmostCreated = mkdirSync(resolve(path), { recursive: true, mode });
  if (topmostCreated === undefined) return;
  // A new directory is an entry of its parent, so sync the parent of each one that was created.
  for (let made = resolve(path); made.length >= topmostCreated.length; made = dirname(made)) syncToDisk(dirname(made));
}

/** Removes a file, a link or a directory with its content. A missing path costs no sync. */
export function removeDurably(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  rmSync(path, { recursive: true, force: true });
  syncToDisk(dirname(path));
}

/** Syncs the content, mode and owner of a file, or the entries of a directory. */
export function syncToDisk(path: string): void {
  const file = openSync(path, "r");
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Syncs a directory and everything below it, for example after a change of owners. It follows no link in it. */
export function syncTreeToDisk(dir: string): void {
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    if (entry.isDirectory()) syncTreeToDisk(join(dir, entry.name));
    else if (entry.isFile()) syncToDisk(join(dir, entry.name));
  }
  syncToDisk(dir);
}
