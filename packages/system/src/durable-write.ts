/**
 * Changes files and directories so that the change is on disk when the call returns. A power cut before that leaves either the old
 * content or the new, never a mixture or an empty file. These calls block, so a running agent uses `BackgroundFile` for routine writes.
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
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Readers see either the old content or the new. Default mode: the process's umask. Default owner: the process's user.
 * Throws EPERM, and changes nothing, if the process may not give the file to `owner`.
 */
export function writeDurably(path: string, text: string, mode?: number, owner?: Owner): void {
  const aside = `${path}.new`;
  const file = openSync(aside, "w", mode);
  try {
    if (owner !== undefined) fchownSync(file, owner.uid, owner.gid);
    if (mode !== undefined) fchmodSync(file, mode); // An existing file, left by a killed run, keeps its old mode.
    writeFileSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  moveDurably(aside, path);
}

/** Renames a file or directory whose content is already on disk, and syncs the directory that receives it. */
export function moveDurably(from: string, to: string): void {
  renameSync(from, to);
  syncToDisk(dirname(to));
}

/** Creates a directory and its missing parents. An existing directory costs no sync. */
export function makeDirectoryDurably(path: string, mode?: number): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode });
  if (first === undefined) return;
  for (let made = resolve(path); made.length >= first.length; made = dirname(made)) syncToDisk(dirname(made));
}

/** Removes a file, a link or a directory with its content. A missing path costs no sync. */
export function removeDurably(path: string): void {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  // In some versions of Node, `rmSync` leaves a link whose target is missing.
  if (found.isSymbolicLink()) unlinkSync(path);
  else rmSync(path, { recursive: true, force: true });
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

/** Syncs a directory and everything below it, for example after a change of owners. It does not follow the links in it. */
export function syncTreeToDisk(dir: string): void {
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    if (entry.isDirectory()) syncTreeToDisk(join(dir, entry.name));
    else if (entry.isFile()) syncToDisk(join(dir, entry.name));
  }
  syncToDisk(dir);
}
