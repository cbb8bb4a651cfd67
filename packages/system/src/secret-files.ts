/**
 * Writes certificates and secrets durably, since a key must survive a power failure if the data encrypted with it does. A
 * replaced file keeps its owner, its mode and its links, so that the agent's user can still read it.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { printable } from "@patina/base";
import { makeDirectoryDurably, writeDurably } from "./durable-write.js";

const SECRET_MODE = 0o600;
const PUBLIC_MODE = 0o644;
/** Permissions that a secret must not have: write for its group, and any for other users. Agents check the same. */
const TOO_OPEN = 0o027;
const GROUP_WRITE = 0o020;

/**
 * Only the owner can read the file, from the first byte on. A replaced secret that its group could read stays readable to the
 * group.
 */
export function writeSecret(path: string, text: string): void {
  writeInPlaceOf(path, path, text, true);
}

export function writePublic(path: string, text: string): void {
  writeInPlaceOf(path, path, text, false);
}

/**
 * Kubernetes makes every file of a volume writable for the pod's group when it mounts it. This takes that back for the user's own
 * files in a directory, which need not exist. Permissions for other users stay, so a key that has them is still refused.
 */
export function undoGroupWrite(dir: string): void {
  for (const name of existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: "utf8" }) : []) {
    const stats = lstatSync(join(dir, name));
    if (stats.isFile() && stats.uid === process.getuid?.() && (stats.mode & GROUP_WRITE) !== 0)
      chmodSync(join(dir, name), stats.mode & 0o777 & ~GROUP_WRITE);
  }
}

/** Writes `path` with the owner and the mode that a replacement of the file `replaced` must have. */
export function writeInPlaceOf(replaced: string, path: string, text: string, isSecret: boolean): void {
  const target = targetOf(path);
  const before = statSync(replaced, { throwIfNoEntry: false });
  makeDirectoryDurably(dirname(target));
  if (before === undefined) return writeDurably(target, text, isSecret ? SECRET_MODE : PUBLIC_MODE);
  const { uid, gid } = before;
  const mode = isSecret && (before.mode & TOO_OPEN) !== 0 ? SECRET_MODE : before.mode & 0o777;
  try {
    writeDurably(target, text, mode, { uid, gid });
  } catch (thrown) {
    // A user namespace that does not know the owner reports EINVAL.
    if (!["EPERM", "EINVAL"].includes(String((thrown as NodeJS.ErrnoException).code))) throw thrown;
    writeDurably(target, text, mode);
    const warning = `${targetOf(replaced)} was of user ${uid} and group ${gid}, and now is yours: give it back, or its agent cannot read it`;
    process.stderr.write(`${printable(warning)}\n`);
  }
}

/** What a symbolic link points to, as it is written. Undefined for anything else. */
export function linkTextOf(path: string): string | undefined {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true ? readlinkSync(path) : undefined;
}

/** The target of a symbolic link, even if the target does not exist yet. */
function targetOf(path: string): string {
  if (existsSync(path)) return realpathSync(path);
  const link = linkTextOf(path);
  return link === undefined ? path : resolve(dirname(path), link);
}
