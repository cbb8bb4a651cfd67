/**
 * File system functions for restores and for object stores that are directories. Most of them make a change survive a
 * power loss, which requires syncing the parent directory as well as the file itself.
 */
import { mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

/** Syncs a file's content, or the entries of a directory. */
export async function syncPath(path: string): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Creates a directory and its parents, and syncs the entry of each new one. */
export async function makeDirectory(path: string): Promise<void> {
  // `mkdir` returns the outermost directory that it created, or undefined if the whole path already existed.
  const firstCreated = await mkdir(path, { recursive: true });
  if (firstCreated === undefined) return;
  const existingAncestor = dirname(firstCreated);
  for (let parent = dirname(path); parent.length >= existingAncestor.length; parent = dirname(parent)) {
    await syncPath(parent);
    if (parent === existingAncestor) return;
  }
}

/** Syncs every file and directory under `path`, the deepest first. */
export async function syncTree(path: string): Promise<void> {
  for (const entry of await readdir(path, { withFileTypes: true })) {
    const child = join(path, entry.name);
    if (entry.isDirectory()) await syncTree(child);
    else if (entry.isFile()) await syncPath(child);
  }
  await syncPath(path);
}

export async function removeTree(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true });
}

export async function exists(path: string): Promise<boolean> {
  return (await unlessAbsent(stat(path))) !== undefined;
}

/** The result, or undefined if the file does not exist. Other errors are thrown. */
export async function unlessAbsent<T>(result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (isErrno(error, "ENOENT", "ENOTDIR")) return undefined;
    throw error;
  }
}

export function isErrno(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && "code" in error && codes.includes(String(error.code));
}
