/**
 * Replaces several files in one directory atomically, such as a certificate and its key. If the power fails at any
 * point, their usual paths lead either to all the old contents or to all the new ones, so readers need no recovery.
 * This requires links. Where they cannot be created, each file is replaced separately.
 *
 * A rename can replace only one name at a time. Each file therefore briefly becomes a symbolic link that goes through
 * one shared link, `current`, in a temporary swap directory. For `member.key` and the swap directory `.iad.swap`:
 *
 * 1. Keep the old file as `.iad.swap/old/member.key`, and point `.iad.swap/current` at `old`.
 * 2. Write the new content to `.iad.swap/new/member.key`.
 * 3. Replace `member.key` with a link to `.iad.swap/current/member.key`. Readers still get the old content.
 * 4. Point `current` at `new`. This one rename switches all the files.
 * 5. Turn the links back into plain files, and delete the swap directory. After a crash, the next call does this.
 */
import { chmodSync, existsSync, linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { makeDirectoryDurably, moveDurably, removeDurably, syncToDisk } from "./durable-write.ts";
import { linkTextOf, writeInPlaceOf, writePublic, writeSecret } from "./secret-files.ts";

export interface NamedFile {
  readonly name: string;
  readonly text: string;
  readonly secret: boolean;
}

/** The agent's user must be able to enter the swap directories, whatever the umask. The files have their own modes. */
const DIRECTORY_MODE = 0o755;
/** The relative path from `.iad.swap/old` to the directory that has `member.key`. */
const UP = "../../";
/** The error codes which mean that the file system does not support links, or that this user may not create them. */
const CANNOT_LINK = ["EPERM", "EACCES", "EROFS", "ENOTSUP", "ENOSYS", "EXDEV"];

/**
 * Replaces the files atomically, and preserves their owners, their modes, and the operator's own symbolic links. `set`
 * names this group of files, such as `iad`, because a directory may have several groups. If links cannot be created,
 * the files are replaced one by one, in the given order.
 */
export function writeTogether(dir: string, set: string, files: readonly NamedFile[]): void {
  makeDirectoryDurably(dir);
  const swap = new Swap(dir, `.${set}.swap`);
  // Clean up after any earlier call that was interrupted.
  swap.dismantle();
  const changed = files.filter(({ name, text }) => !hasText(join(dir, name), text));
  // A single changed file needs no swap, because an ordinary replacement is already atomic.
  const hasSwapped = changed.length > 1 && swap.replace(changed);
  // Write the files that were not swapped. This includes unchanged files, because writing a file corrects its mode.
  for (const file of files) {
    if (hasSwapped && changed.includes(file)) continue;
    const write = file.secret ? writeSecret : writePublic;
    write(join(dir, file.name), file.text);
  }
}

/** The swap directory of one group of files. */
class Swap {
  readonly #dir: string;
  readonly #swapName: string;

  constructor(dir: string, name: string) {
    this.#dir = dir;
    this.#swapName = name;
  }

  /** Performs steps 1 to 5. Returns false, and changes nothing, if links cannot be created. */
  replace(files: readonly NamedFile[]): boolean {
    try {
      if (!this.#keepOld(files)) return false;
      // Step 2. Each new file gets the owner and mode of the file that it replaces.
      for (const { name, text, secret } of files)
        writeInPlaceOf(join(this.#dir, name), this.#swapPath("new", name), text, { secret });
      // Steps 3 and 4.
      for (const { name } of files) this.#replaceWithLink(this.#targetViaCurrent(name), join(this.#dir, name));
      this.#replaceWithLink("new", this.#swapPath("current"));
      return true;
    } finally {
      this.dismantle();
    }
  }

  /** Step 1: creates the swap directory with the old contents. Returns false if links are not possible. */
  #keepOld(files: readonly NamedFile[]): boolean {
    try {
      for (const directory of [this.#swapPath(), this.#swapPath("old"), this.#swapPath("new")]) {
        mkdirSync(directory);
        chmodSync(directory, DIRECTORY_MODE);
      }
      for (const { name } of files) {
        const path = join(this.#dir, name);
        const old = this.#swapPath("old", name);
        const operatorLink = linkTextOf(path);
        // A plain file is kept as a hard link. If the operator has made the file a symbolic link, such as
        // `member.key → vault/key`, the link is copied. `old` is two levels deeper, so the copy points to
        // `../../vault/key`.
        if (operatorLink !== undefined) symlinkSync(isAbsolute(operatorLink) ? operatorLink : UP + operatorLink, old);
        else if (existsSync(path)) linkSync(path, old);
      }
      symlinkSync("old", this.#swapPath("current"));
    } catch (thrown) {
      if (CANNOT_LINK.includes(String((thrown as NodeJS.ErrnoException).code))) return false;
      throw thrown;
    }
    for (const directory of [this.#swapPath("old"), this.#swapPath(), this.#dir]) syncToDisk(directory);
    return true;
  }

  /** Step 5: turns the links back into files, with the new content if step 4 was reached, and otherwise the old. */
  dismantle(): void {
    if (!existsSync(this.#swapPath())) return;
    for (const name of readdirSync(this.#dir))
      if (linkTextOf(join(this.#dir, name)) === this.#targetViaCurrent(name)) this.#restoreFile(name);
    removeDurably(this.#swapPath());
  }

  /** Replaces one link from step 3 with the file that the link now leads to. */
  #restoreFile(name: string): void {
    const operatorLink = linkTextOf(this.#swapPath("old", name));
    if (operatorLink !== undefined) return this.#restoreOperatorLink(name, operatorLink);
    const path = join(this.#dir, name);
    const current = this.#swapPath("current", name);
    if (existsSync(current)) moveDurably(current, path);
    else removeDurably(path); // The file did not exist before, and step 4 has not happened.
  }

  /** Puts back the operator's own link, `member.key → vault/key`. `savedTarget` is `../../vault/key`, from step 1. */
  #restoreOperatorLink(name: string, savedTarget: string): void {
    const hasSwitched = linkTextOf(this.#swapPath("current")) === "new";
    // After step 4, the new content exists only in the swap directory, and must be copied to `vault/key`. Writing to
    // `old/member.key` does that, because `old/member.key` is a link to `vault/key`.
    if (hasSwitched) copyWithOwnerAndMode(this.#swapPath("current", name), this.#swapPath("old", name));
    const originalTarget = isAbsolute(savedTarget) ? savedTarget : savedTarget.slice(UP.length);
    this.#replaceWithLink(originalTarget, join(this.#dir, name));
  }

  /** Atomically replaces `path` with a symbolic link to `target`. */
  #replaceWithLink(target: string, path: string): void {
    const temporaryLink = this.#swapPath("link");
    removeDurably(temporaryLink);
    symlinkSync(target, temporaryLink);
    moveDurably(temporaryLink, path);
  }

  #targetViaCurrent(name: string): string {
    return join(this.#swapName, "current", name);
  }

  /** A path inside the swap directory, or that directory itself if there are no arguments. */
  #swapPath(...below: readonly string[]): string {
    return join(this.#dir, this.#swapName, ...below);
  }
}

/** Copies a file with its owner and mode. If `to` is a symbolic link, the link's target is written. */
function copyWithOwnerAndMode(from: string, to: string): void {
  writeInPlaceOf(from, to, readFileSync(from, "utf8"), { secret: false }); // `secret: true` could change the mode.
}

function hasText(path: string, text: string): boolean {
  try {
    return readFileSync(path, "utf8") === text;
  } catch {
    return false; // A missing or unreadable file counts as changed.
  }
}
