/**
 * Lets root open a folder safely in a directory that other users can change. Such a user could replace the folder with
 * a symbolic link, and so make root write outside the object store.
 */
import { constants, type Stats } from "node:fs";
import { type FileHandle, lstat, open } from "node:fs/promises";
import { isErrno } from "../restoring/durable-file.ts";
import { isWritableOnlyByRoot } from "./access.ts";

export const OPEN_FOLDER = constants.O_RDONLY | constants.O_DIRECTORY;

/** Follows a symbolic link only if no other user could have put it into the `parent` folder. */
export async function openAsRoot(parent: Stats, path: string, displayPath: string): Promise<FileHandle> {
  if (isWritableOnlyByRoot(parent)) return open(path, OPEN_FOLDER);
  try {
    return await open(path, OPEN_FOLDER | constants.O_NOFOLLOW);
  } catch (cause) {
    const isLink = isErrno(cause, "ELOOP", "ENOTDIR") && (await lstat(path)).isSymbolicLink();
    if (!isLink) throw cause;
    const message = `${displayPath} is a symbolic link, which root does not follow in a store that other users can change`;
    throw Object.assign(new Error(message, { cause }), { code: "ELOOP" });
  }
}
