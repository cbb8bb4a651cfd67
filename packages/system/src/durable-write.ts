/** Replaces files so that a power loss leaves either the old content or the new, never a mixture or nothing. */
import { closeSync, fchmodSync, fchownSync, fsyncSync, openSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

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

/** Renames a flushed file over another one in the same directory, and makes the rename itself survive a power loss. */
export function moveDurably(from: string, to: string): void {
  renameSync(from, to);
  const directory = openSync(dirname(to), "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}
