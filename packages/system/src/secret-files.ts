/**
 * Writes keys, certificates and other secrets to files with the right permissions. The writes are durable, because a
 * key must survive a power failure if the data encrypted with it does. So that the agent's user can still read a
 * replaced file, symbolic links are followed, and the owner and mode are kept where that is possible and safe.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { printable } from "@patina/base";
import { makeDirectoryDurably, writeDurably } from "./durable-write.ts";

const SECRET_MODE = 0o600;
const PUBLIC_MODE = 0o644;
/**
 * The permissions that a secret must not have: write access for the group, and any for others. Agents check this too.
 */
const TOO_OPEN = 0o027;
const GROUP_WRITE = 0o020;
const PERMISSION_BITS = 0o777;

/**
 * A new file is readable only by its owner, from the moment that it is created. If the file replaces a secret that only
 * the owner and the group could read, the group keeps that access, unless it could also write.
 */
export function writeSecret(path: string, text: string): void {
  writeInPlaceOf(path, path, text, { secret: true });
}

export function writePublic(path: string, text: string): void {
  writeInPlaceOf(path, path, text, { secret: false });
}

/**
 * Removes the group's write permission from this user's files in a directory, if the directory exists. Kubernetes adds
 * that permission to every file when it mounts a volume. Permissions for other users are not changed, so a key that
 * they can read is still rejected.
 */
export function undoGroupWrite(dir: string): void {
  for (const name of existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: "utf8" }) : []) {
    const stats = lstatSync(join(dir, name));
    if (!stats.isFile() || stats.uid !== process.geteuid?.()) continue;
    const isGroupWritable = (stats.mode & GROUP_WRITE) !== 0;
    if (isGroupWritable) chmodSync(join(dir, name), stats.mode & PERMISSION_BITS & ~GROUP_WRITE);
  }
}

/** Writes `path` with the owner and mode of the file `replaced`. A secret's mode is tightened if it is too open. */
export function writeInPlaceOf(replaced: string, path: string, text: string, { secret }: { secret: boolean }): void {
  const target = targetOf(path);
  const replacedStats = statSync(replaced, { throwIfNoEntry: false });
  makeDirectoryDurably(dirname(target));
  if (replacedStats === undefined) return writeDurably(target, text, secret ? SECRET_MODE : PUBLIC_MODE);
  const { uid, gid } = replacedStats;
  const isExposedSecret = secret && (replacedStats.mode & TOO_OPEN) !== 0;
  const mode = isExposedSecret ? SECRET_MODE : replacedStats.mode & PERMISSION_BITS;
  try {
    writeDurably(target, text, mode, { uid, gid });
  } catch (thrown) {
    // This user may not set the owner (EPERM), or the owner is not mapped in this user namespace (EINVAL).
    if (!["EPERM", "EINVAL"].includes(String((thrown as NodeJS.ErrnoException).code))) throw thrown;
    writeDurably(target, text, mode);
    const warning = `${targetOf(replaced)} belonged to user ${uid} and group ${gid}, but now belongs to you: change its owner back, or the agent cannot read it`;
    process.stderr.write(`${printable(warning)}\n`);
  }
}

/** Returns the unresolved target of a symbolic link, or undefined if the path is not a link. */
export function linkTextOf(path: string): string | undefined {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true ? readlinkSync(path) : undefined;
}

/** The target of a symbolic link, even if the target does not exist yet. */
function targetOf(path: string): string {
  if (existsSync(path)) return realpathSync(path);
  const link = linkTextOf(path);
  return link === undefined ? path : resolve(dirname(path), link);
}
