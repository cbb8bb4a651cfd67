/**
 * Installs the certificate and keys that `patina join` has received from a signer, the worker that enrols new hosts.
 * The command usually runs as root, but the target directory belongs to the agent's user. The files are therefore
 * written to a new directory and renamed into place, so that root never follows a symbolic link that this user may have
 * left there.
 */
import { lchownSync, lstatSync, mkdtempSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { KEY_FILE_NAME } from "@patina/checkpoint";
import { enrolledPaths, type Issued, storeIssued } from "@patina/daemon";
import { authoritiesIn, type Credentials } from "@patina/security";
import {
  makeDirectoryDurably,
  moveDurably,
  removeDurably,
  syncTreeToDisk,
  writePublic,
  writeSecret,
} from "@patina/system";

/** The file that keeps `--address` for later runs. */
export const GIVEN_ADDRESS = "address";
/**
 * A file with both the old and the new CA certificates. It replaces `ca.crt` while the host's certificate is swapped.
 */
const BOTH_AUTHORITIES = "both.crt";

/**
 * Installs the files in `home/tls`, where `home` is a directory such as /var/lib/patina/iad. The files are given to the
 * owner of `home`, because the agent renews them as that user.
 *
 * A host that has enrolled earlier passes its current credentials as `before`. It can start after a crash at any step,
 * because its key stays the same and `ca.crt` always contains its certificate's CA.
 */
export function installKeys(
  home: string,
  issued: Issued,
  { key, address }: { readonly key: string; readonly address: string | undefined },
  before: Credentials | undefined,
): void {
  makeDirectoryDurably(home);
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
  for (const name of readdirSync(join(home, "tls")))
    if (KEY_FILE_NAME.test(name) && name !== kept) removeDurably(join(home, "tls", name));
}

/** Moves `from` to `to`. If both are directories, they are merged file by file; anything else at `to` is replaced. */
function moveOver(from: string, to: string): void {
  if (isDirectory(from) && isDirectory(to)) {
    const { uid, gid } = lstatSync(from);
    if (process.getuid?.() === 0) lchownSync(to, uid, gid);
    for (const name of readdirSync(from)) moveOver(join(from, name), join(to, name));
    return;
  }
  if (isDirectory(from) || isDirectory(to)) removeDurably(to);
  moveDurably(from, to);
}

function giveToOwnerOf(home: string, paths: readonly string[]): void {
  const { uid, gid } = statSync(home);
  if (process.getuid?.() === 0) for (const path of paths) lchownSync(path, uid, gid);
}

/** Returns the paths of everything in `dir`, and of `dir` itself. */
function pathsBelow(dir: string): string[] {
  return [...readdirSync(dir, { recursive: true, encoding: "utf8" }), "."].map((name) => join(dir, name));
}

/** Returns false for a symbolic link to a directory. */
function isDirectory(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
