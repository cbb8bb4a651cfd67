/** Installs the certificate and keys that `patina join` has received from a signer. */
import { execFileSync } from "node:child_process";
import { existsSync, lchownSync, lstatSync, mkdtempSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { KEY_FILE_NAME } from "@patina/checkpoint";
import { enrolledPaths, type Issued, storeIssued } from "@patina/daemon";
import { authoritiesIn, type Credentials } from "@patina/security";
import {
  makeDirectoryDurably,
  moveDurably,
  removeDurably,
  syncTreeToDisk,
  undoGroupWrite,
  writePublic,
  writeSecret,
} from "@patina/system";
import { asUserSync, type UserIds } from "./agent-user.ts";

/** The file that keeps `--address` for later runs. */
export const GIVEN_ADDRESS = "address";
/**
 * A file with both the old and the new CA certificates. It replaces `ca.crt` while the host's certificate is swapped.
 */
const BOTH_AUTHORITIES = "both.crt";

interface KeyHolder {
  readonly key: string;
  readonly address: string | undefined;
}

/**
 * Installs the files in `home/tls`, where `home` is a directory such as /var/lib/patina/iad. The files are given to the
 * owner of `home`, because the agent renews them as that user.
 *
 * A host that has enrolled earlier passes its current credentials as `before`. It can start after a crash at any step,
 * because its key stays the same and `ca.crt` always contains its certificate's CA.
 */
export function installKeys(home: string, issued: Issued, host: KeyHolder, before: Credentials | undefined): void {
  try {
    makeDirectoryDurably(home);
    asOwnerOf(home, () => writeKeys(home, issued, host, before));
  } catch (cause) {
    if (!["ENOSPC", "EDQUOT"].includes((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
    throw new AppError("disk-full", `cannot write this host's keys to ${home}: ${messageOf(cause)}`, {
      cause,
      hint: "Free space on that disk, and run the command again.",
    });
  }
}

function writeKeys(home: string, issued: Issued, { key, address }: KeyHolder, before: Credentials | undefined): void {
  const dir = join(home, "tls");
  const stagingDir = mkdtempSync(join(home, "tls-"));
  const isUpdate = isDirectory(dir);
  try {
    writeSecret(enrolledPaths(stagingDir).key, key);
    storeIssued(stagingDir, issued, key);
    if (address !== undefined) writeSecret(join(stagingDir, GIVEN_ADDRESS), `${address}\n`);
    if (isUpdate) {
      const oldCas = before === undefined ? "" : authoritiesIn(before).join("");
      writePublic(join(stagingDir, BOTH_AUTHORITIES), issued.ca + oldCas);
    }
    const stagedPaths = pathsBelow(stagingDir);
    giveToOwnerOf(home, isUpdate ? [...stagedPaths, dir] : stagedPaths);
    syncTreeToDisk(stagingDir);
    if (isUpdate) replaceOneByOne(stagingDir, dir);
    else moveOver(stagingDir, dir);
  } finally {
    removeDurably(stagingDir);
  }
}

function replaceOneByOne(stagingDir: string, dir: string): void {
  const from = enrolledPaths(stagingDir);
  const to = enrolledPaths(dir);
  moveOver(from.key, to.key);
  // Trust both CAs while the certificate is swapped. The loop below then installs the final `ca.crt`.
  moveOver(join(stagingDir, BOTH_AUTHORITIES), to.ca);
  moveOver(from.cert, to.cert);
  // The gossip keyring comes last, because a key rotation takes a new keyring as proof that all files have arrived.
  for (const name of readdirSync(stagingDir))
    if (join(stagingDir, name) !== from.keyring) moveOver(join(stagingDir, name), join(dir, name));
  moveOver(from.keyring, to.keyring);
}

/** Deletes the backup store's key files, except the one named `kept`. The configuration must no longer need them. */
export function removeOtherStoreKeys(home: string, kept: string | undefined): void {
  asOwnerOf(home, () => {
    for (const name of readdirSync(join(home, "tls")))
      if (KEY_FILE_NAME.test(name) && name !== kept) removeDurably(join(home, "tls", name));
  });
}

/** Kubernetes makes the files of a mounted volume group-writable, and Patina rejects keys with that permission. */
export function repairKeyModes(home: string): void {
  if (existsSync(home)) asOwnerOf(home, () => undoGroupWrite(join(home, "tls")));
}

/**
 * The agent's user can replace anything in `home` with a symbolic link at any moment, so root gives up its privileges
 * while it changes files there. It keeps them if that user cannot reach `home`, as with a container's volume.
 */
function asOwnerOf(home: string, work: () => void): void {
  const { uid, gid } = statSync(home);
  const owner = { uid, gid, groups: [gid] };
  if (process.geteuid?.() !== 0 || uid === 0 || !canReach(owner, home)) return work();
  takeOverCopiedFiles(join(home, "tls"), owner);
  asUserSync(owner, work);
}

/** Root may have copied files here. Unlike a walk by paths, `chown -hR` is safe if a directory becomes a link meanwhile. */
function takeOverCopiedFiles(dir: string, { uid, gid }: UserIds): void {
  if (!isDirectory(dir) || pathsBelow(dir).every((path) => lstatSync(path).uid === uid)) return;
  try {
    execFileSync("chown", ["-hR", `${uid}:${gid}`, dir], { stdio: "pipe" });
  } catch (cause) {
    throw new AppError("config-invalid", `cannot give ${dir} to the agent's user: ${messageOf(cause).trim()}`, {
      cause,
      hint: `Make the disk writable, and run \`chown -hR ${uid}:${gid} ${dir}\`.`,
    });
  }
}

function canReach(user: UserIds, path: string): boolean {
  try {
    return asUserSync(user, () => statSync(path).isDirectory());
  } catch {
    return false;
  }
}

/** Moves `from` to `to`. If both are directories, they are merged file by file; anything else at `to` is replaced. */
function moveOver(from: string, to: string): void {
  if (isDirectory(from) && isDirectory(to)) {
    const { uid, gid } = lstatSync(from);
    if (process.geteuid?.() === 0) lchownSync(to, uid, gid);
    for (const name of readdirSync(from)) moveOver(join(from, name), join(to, name));
    return;
  }
  if (isDirectory(from) || isDirectory(to)) removeDurably(to);
  moveDurably(from, to);
}

function giveToOwnerOf(home: string, paths: readonly string[]): void {
  const { uid, gid } = statSync(home);
  if (process.geteuid?.() === 0) for (const path of paths) lchownSync(path, uid, gid);
}

/** Returns the paths of everything in `dir`, and of `dir` itself. */
function pathsBelow(dir: string): string[] {
  return [...readdirSync(dir, { recursive: true, encoding: "utf8" }), "."].map((name) => join(dir, name));
}

/** Returns false for a symbolic link to a directory. */
function isDirectory(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
