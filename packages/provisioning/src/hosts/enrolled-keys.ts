/**
 * Installs the files that a signer has sent to `patina join`. They are written to a new directory and then renamed into place, so root
 * follows no link that the agent's user may have left in the old one.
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
/** The old authorities and the new ones. It stands in for `ca.crt` while the certificate changes. */
const BOTH_AUTHORITIES = "both.crt";

/**
 * A host that has enrolled before can start after each step, because its key stays the same and `ca.crt` always has the certificate's
 * authority. `before` is what it has now. The files belong to the owner of `home`, who renews them.
 */
export function installKeys(
  home: string,
  issued: Issued,
  { key, address }: { readonly key: string; readonly address: string | undefined },
  before: Credentials | undefined,
): void {
  makeDirectoryDurably(home);
  const [dir, fresh] = [join(home, "tls"), mkdtempSync(join(home, "tls-"))];
  const [from, to] = [enrolledPaths(fresh), enrolledPaths(dir)];
  const isUpdate = isDirectory(dir);
  try {
    writeSecret(from.key, key);
    storeIssued(fresh, issued, key);
    if (address !== undefined) writeSecret(join(fresh, GIVEN_ADDRESS), `${address}\n`);
    const both = join(fresh, BOTH_AUTHORITIES);
    if (isUpdate) writePublic(both, issued.ca + (before === undefined ? "" : authoritiesIn(before).join("")));
    giveToOwnerOf(home, [...namesBelow(fresh), ...(isUpdate ? [dir] : [])]);
    syncTreeToDisk(fresh);
    if (!isUpdate) return moveOver(fresh, dir);
    moveOver(from.key, to.key);
    moveOver(both, to.ca);
    moveOver(from.cert, to.cert);
    // The keyring is last, as in the agent's own renewal.
    for (const name of readdirSync(fresh))
      if (join(fresh, name) !== from.keyring) moveOver(join(fresh, name), join(dir, name));
    moveOver(from.keyring, to.keyring);
  } finally {
    removeDurably(fresh);
  }
}

/** Call it once the configuration names no other key file than `kept`. */
export function removeOtherStoreKeys(home: string, kept: string | undefined): void {
  for (const name of readdirSync(join(home, "tls")))
    if (KEY_FILE_NAME.test(name) && name !== kept) removeDurably(join(home, "tls", name));
}

/** Merges two directories file by file. Anything else at `to` is replaced. */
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

function namesBelow(dir: string): string[] {
  return [...readdirSync(dir, { recursive: true, encoding: "utf8" }), "."].map((name) => join(dir, name));
}

/** False for a link to a directory. */
function isDirectory(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
