/**
 * Opens and creates the folders of an object store that is a directory, and sets the permissions of new files and
 * folders. Several Unix users may use one store. A new entry therefore inherits its parent's `Access`: the owner, the
 * group, and whether the parent is "shared" with that group through setgid.
 *
 * An ordinary user reaches a folder by its path. For root, a path is unsafe: another user could replace part of the
 * path with a symbolic link, and so make root write outside the store. Root therefore opens each folder through the
 * open handle of its parent.
 */
import { constants, existsSync, type Stats } from "node:fs";
import { type FileHandle, mkdir, open, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { exists, isErrno, makeDirectory, syncPath, unlessAbsent } from "../restoring/durable-file.ts";
import { type Access, accessIn, followsDefaultAcl, isSharedWithGroup, modesOf } from "./access.ts";
import { mkdirInChild } from "./mkdir-in-child.ts";
import { OPEN_FOLDER, openAsRoot } from "./open-as-root.ts";

/** Linux shows each open descriptor here. Unlike a folder's real path, such a path cannot be redirected by a link. */
export const DESCRIPTORS = "/proc/self/fd";

/** The mode that is passed to mkdir. The process's umask still applies to it. */
const USUAL_FOLDER_MODE = 0o770;

/** The errors with which sandboxes, NFS with root squashing, and file systems without owners reject chown or chmod. */
const CANNOT_CHANGE = ["EPERM", "EACCES", "EINVAL", "ENOTSUP", "ENOSYS"];

/** The user or group id that tells chown(2) to leave that id as it is. */
export const UNCHANGED_ID = -1;

export interface Folder {
  /** The path for system calls. For root, it names the open handle (`/proc/self/fd/21`), since Node lacks openat(2). */
  readonly path: string;
  /** The folder's real path, for messages. */
  readonly name: string;
  readonly stats: Stats;
  /** The open folder. It is set only when running as root. */
  readonly handle: FileHandle | undefined;
}

/**
 * Runs `work` in the folder whose path below `storeDir` consists of `segments`. Missing folders are created and synced
 * first.
 */
export async function inFolder<T>(
  storeDir: string,
  segments: readonly string[],
  work: (folder: Folder) => Promise<T>,
): Promise<T> {
  const isRoot = process.geteuid?.() === 0 && existsSync(DESCRIPTORS);
  // The usual case: an ordinary user writes to a folder that exists.
  const existing = isRoot ? undefined : await unlessAbsent(folderFromPath(join(storeDir, ...segments)));
  if (existing !== undefined) return work(existing);

  // The store's directory, say `/mnt/store`, may be missing too. If `/mnt` is shared, `store` must inherit its access,
  // which only `walkDown` arranges. In that case, start again from `/mnt`, with `store` as the first segment.
  if (await isMissingFromSharedFolder(storeDir))
    return inFolder(dirname(storeDir), [basename(storeDir), ...segments], work);
  await makeDirectory(storeDir);

  // Walk down from the store's directory: by path, or as root by handle.
  if (!isRoot) return walkDown(await folderFromPath(storeDir), segments, work);
  const top = await folderFromHandle(await open(storeDir, OPEN_FOLDER), storeDir);
  return walkDown(top, segments, work);
}

/** Whether `path` does not exist yet, and its nearest existing ancestor is shared. */
async function isMissingFromSharedFolder(path: string): Promise<boolean> {
  if (await exists(path)) return false;
  const parent = await unlessAbsent(stat(dirname(path)));
  return parent === undefined ? isMissingFromSharedFolder(dirname(path)) : isSharedWithGroup(parent);
}

/** Enters or creates one folder after the other, runs `work` in the last, and closes them all. */
async function walkDown<T>(top: Folder, segments: readonly string[], work: (folder: Folder) => Promise<T>): Promise<T> {
  let folder = top;
  try {
    for (const segment of segments) {
      const parent = folder;
      folder = (await unlessAbsent(enter(parent, segment))) ?? (await createAndEnter(parent, segment));
      await parent.handle?.close();
    }
    return await work(folder);
  } catch (error) {
    throw withFolderName(error, folder);
  } finally {
    await folder.handle?.close();
  }
}

async function enter(parent: Folder, segment: string): Promise<Folder> {
  const path = join(parent.path, segment);
  if (!isOpenedByRoot(parent)) return folderFromPath(path);
  const displayPath = join(parent.name, segment);
  // `openAsRoot` refuses to follow other users' links.
  return folderFromHandle(await openAsRoot(parent.stats, path, displayPath), displayPath);
}

function isOpenedByRoot({ handle }: Folder): boolean {
  return handle !== undefined;
}

async function folderFromPath(path: string): Promise<Folder> {
  return { path, name: path, stats: await stat(path), handle: undefined };
}

async function folderFromHandle(handle: FileHandle, displayPath: string): Promise<Folder> {
  try {
    return { path: `${DESCRIPTORS}/${handle.fd}`, name: displayPath, stats: await handle.stat(), handle };
  } catch (error) {
    await handle.close();
    throw error;
  }
}

/** Returns the error, with the folder's real path in its message in place of the meaningless /proc path. */
export function withFolderName(error: unknown, { path, name }: Pick<Folder, "path" | "name">): unknown {
  // The lookahead keeps `/proc/self/fd/3` from matching in `/proc/self/fd/31`.
  if (error instanceof Error && path !== name)
    error.message = error.message.replaceAll(new RegExp(`${path}(?!\\d)`, "g"), () => name);
  return error;
}

// Creating a missing folder.

async function createAndEnter(parent: Folder, segment: string): Promise<Folder> {
  const access = accessOf(parent); // Undefined unless the parent is shared, or root writes for another user.
  // Try a child process first. A child can run with the right user and umask, so the folder never has the wrong access.
  // This process can only create the folder, and correct the access afterwards.
  const isCreated = access !== undefined && (await mkdirInChild(parent, segment, access));
  if (!isCreated) await mkdirInThisProcess(parent, segment, access);
  await syncPath(parent.path);
  return enter(parent, segment);
}

async function mkdirInThisProcess(parent: Folder, segment: string, access: Access | undefined): Promise<void> {
  const path = join(parent.path, segment);
  try {
    await mkdir(path, USUAL_FOLDER_MODE);
  } catch (error) {
    if (isErrno(error, "EEXIST")) return;
    throw error;
  }
  if (access === undefined) return;
  if (await trySettingAccess(path, access)) return;
  // The folder could not be shared, so other hosts could never write to it. Remove the folder and fail the write, so
  // that the write's retry creates the folder anew.
  await rmdir(path);
  throw new Error(`neither /bin/sh nor this process could create ${join(parent.name, segment)} for the store's group`);
}

/** Applies `access` to a new folder. Returns false if the folder should be shared, but still is not. */
async function trySettingAccess(path: string, access: Access): Promise<boolean> {
  const handle = await open(path, OPEN_FOLDER | constants.O_NOFOLLOW);
  try {
    await applyAccess(handle, access);
    return !access.isShared || isSharedWithGroup(await handle.stat());
  } finally {
    await handle.close();
  }
}

// Giving a new file or folder the owner, group and mode of its parent.

/** Returns the access for a new entry in the folder, or undefined if this process's own user and umask will do. */
export function accessOf(folder: Folder): Access | undefined {
  const maySetOwners = isOpenedByRoot(folder);
  return accessIn(folder.stats, maySetOwners);
}

/** Applies `access` to a file or folder that this process has just created, as far as the file system allows that. */
export async function applyAccess(handle: FileHandle, access: Access): Promise<void> {
  const created = await handle.stat();
  // If a default ACL has set the entry's mode, chmod would lock out the users that the ACL names. Such a mode is
  // therefore kept, unless the parent is shared.
  if (access.isShared || !followsDefaultAcl(created)) await setGroupAndMode(handle, created, access);
  if (access.owner !== undefined) await ifAllowed(handle.chown(access.owner, UNCHANGED_ID));
}

/**
 * Shares a new file if `patina checkpoint share` has passed its folder during the write. Root leaves that to the command,
 * because it must not reopen a file by a name that another user could have replaced.
 */
export async function followLateSharing(folder: Folder, file: string): Promise<void> {
  if (process.geteuid?.() === 0 || isSharedWithGroup(folder.stats)) return;
  const access = accessOf(await folderFromPath(folder.path));
  if (access === undefined) return;
  const handle = await open(file, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    await applyAccess(handle, access);
  } finally {
    await handle.close();
  }
}

async function setGroupAndMode(handle: FileHandle, created: Stats, access: Access): Promise<void> {
  if (created.gid !== access.gid && process.geteuid?.() === 0) await ifAllowed(handle.chown(UNCHANGED_ID, access.gid));
  // If the entry did not get its parent's group, keep the entry private. Otherwise the wrong group would gain access.
  const isSharing = access.isShared && (await handle.stat()).gid === access.gid;
  const modes = modesOf({ ...access, isShared: isSharing });
  await ifAllowed(handle.chmod(created.isDirectory() ? modes.folder : modes.file));
}

async function ifAllowed(change: Promise<void>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!isErrno(error, ...CANNOT_CHANGE)) throw error;
  }
}
