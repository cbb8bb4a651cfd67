/**
 * Implements `patina checkpoint share`, which gives a Unix group access to a store's files and folders. It leaves
 * hidden entries alone, and reports entries that it cannot safely share, such as symbolic links.
 *
 * Root runs the command while agents are writing, so another user could swap an entry for a symbolic link at any time.
 * The code therefore opens each entry without following links, and changes it through the descriptor. `chmod -R` would
 * not be safe, because it inspects a name first and changes it afterwards.
 */
import { constants, existsSync, type Stats } from "node:fs";
import { type FileHandle, open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { BY_CLUSTER } from "../layout/by-cluster.ts";
import { isErrno } from "../restoring/durable-file.ts";
import { MODES } from "./access.ts";
import { LOST_AND_FOUND, TMP } from "./file-object-store.ts";
import { DESCRIPTORS, UNCHANGED_ID, withFolderName } from "./folder.ts";

/** Everything that Patina creates at the top of a store. */
const TOP_FOLDERS = [TMP, BY_CLUSTER, "doctor", "moves", "sealing", "v1"];
const OPEN_ENTRY = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK | constants.O_NOCTTY;
const MODE_BITS = 0o7777;
/** The most unexpected entries that an error message lists. */
const NAMED_MAX = 3;
const SPECIAL = "neither a file nor a directory";

export interface ShareReport {
  /** The number of files and folders whose group or mode was changed. */
  changed: number;
  readonly skipped: { readonly path: string; readonly reason: string }[];
}

/**
 * Shares the directory with the group `gid`. It keeps all owners, and removes the permissions of other users. It is
 * safe to run again after an interruption.
 */
export async function shareDirectory(root: string, gid: number): Promise<ShareReport> {
  if (!existsSync(DESCRIPTORS)) {
    throw new AppError("object-store", `cannot share ${root} safely without ${DESCRIPTORS}`, {
      hint: "Run this command on a Linux host that has the directory.",
    });
  }
  const report: ShareReport = { changed: 0, skipped: [] };
  try {
    const handle = await open(root, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      refuseOtherContent(root, await readdir(`${DESCRIPTORS}/${handle.fd}`));
      await shareTree(handle, root, gid, report);
      // A write that began before its parent was shared creates a private folder, which the first pass may have missed.
      report.skipped.length = 0;
      await shareTree(handle, root, gid, report);
    } finally {
      await handle.close();
    }
  } catch (cause) {
    throw cause instanceof AppError ? cause : failure(root, cause);
  }
  return report;
}

/** False for hidden entries and `lost+found`, which are left alone. The store's own `.tmp` is the exception. */
function shouldShare(name: string): boolean {
  return name === TMP || !(name.startsWith(".") || name === LOST_AND_FOUND);
}

/**
 * Throws if the directory does not look like a store, so that a mistyped path does not expose unrelated files to the
 * group.
 */
function refuseOtherContent(root: string, names: readonly string[]): void {
  const others = names.filter((name) => shouldShare(name) && !TOP_FOLDERS.includes(name));
  if (others.length === 0) return;
  const listed = others.toSorted().slice(0, NAMED_MAX).join(", ");
  throw new AppError("bad-request", `${root} has entries that are not part of a store, such as ${listed}`, {
    hint: "Nothing was changed. Check the URL, or move these entries out of the store's directory.",
  });
}

/** A folder is changed before it is listed, so that entries which agents add meanwhile are shared too. */
async function shareTree(handle: FileHandle, name: string, gid: number, report: ShareReport): Promise<void> {
  const stats = await handle.stat();
  const reason = whySkipped(stats);
  if (reason !== undefined) {
    report.skipped.push({ path: name, reason });
    return;
  }
  const mode = stats.isDirectory() ? MODES.shared.folder : MODES.shared.file;
  if (stats.gid !== gid || (stats.mode & MODE_BITS) !== mode) {
    await handle.chown(UNCHANGED_ID, gid);
    await handle.chmod(mode);
    report.changed++;
  }
  if (stats.isDirectory()) await shareChildren(handle, name, gid, report);
}

/** Reaches the folder's entries through its descriptor in /proc. `name` is the folder's real path, for messages. */
async function shareChildren(handle: FileHandle, name: string, gid: number, report: ShareReport): Promise<void> {
  const path = `${DESCRIPTORS}/${handle.fd}`;
  const entries = await readdir(path, { withFileTypes: true });
  // Files move from `.tmp` into the other folders, so they must have the group before those folders are listed.
  for (const entry of entries.sort((a, b) => Number(b.name === TMP) - Number(a.name === TMP))) {
    if (!shouldShare(entry.name)) continue;
    const childName = join(name, entry.name);
    if (!entry.isFile() && !entry.isDirectory()) {
      report.skipped.push({ path: childName, reason: entry.isSymbolicLink() ? "a symbolic link" : SPECIAL });
      continue;
    }
    // An agent may have deleted the entry since it was listed, in which case it is skipped.
    const child = await open(join(path, entry.name), OPEN_ENTRY).catch((error: unknown) => {
      if (!isErrno(error, "ENOENT")) throw withFolderName(error, { path, name });
    });
    if (child === undefined) continue;
    try {
      await shareTree(child, childName, gid, report);
    } finally {
      await child.close();
    }
  }
}

function whySkipped(stats: Stats): string | undefined {
  if (stats.isDirectory()) return undefined;
  if (!stats.isFile()) return SPECIAL;
  return stats.uid === 0 && stats.nlink > 1
    ? "a file owned by root that has another hard link, which may be outside the store"
    : undefined;
}

function failure(root: string, cause: unknown): AppError {
  const isDenied = isErrno(cause, "EACCES", "EPERM", "EROFS");
  const hint = isDenied
    ? "Run this command as root, where the directory is writable. If an NFS server squashes root, run it on that server."
    : "Check that the directory exists and is mounted, and run this command again.";
  const code = isDenied ? "object-store-access-denied" : "object-store";
  return new AppError(code, `cannot share ${root}: ${messageOf(cause)}`, { cause, hint });
}
