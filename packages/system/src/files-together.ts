/**
 * Replaces several files in one directory atomically, such as a certificate and its key. If the power fails at any
 * point, their usual paths lead either to all the old contents or to all the new ones. Readers therefore need no
 * recovery, and need not know about this mechanism.
 *
 * A rename can replace only one name at a time. Each file therefore briefly becomes a symbolic link that goes through
 * one shared link, `current`, and a single rename of that link switches them all:
 *
 *   member.key → .iad.swap/current/member.key
 *   .iad.swap/current → old, and then → new
 *   .iad.swap/old/member.key       a hard link to the old file
 *   .iad.swap/new/member.key
 *
 * Afterwards, they are turned back into plain files. If a call is interrupted, the next call cleans up.
 */
import { chmodSync, existsSync, linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { makeDirectoryDurably, moveDurably, removeDurably, syncToDisk } from "./durable-write.js";
import { linkTextOf, writeInPlaceOf, writePublic, writeSecret } from "./secret-files.js";

export interface NamedFile {
  readonly name: string;
  readonly text: string;
  readonly secret: boolean;
}

/** The agent's user must be able to enter the swap directories, whatever the umask. The files have their own modes. */
const DIRECTORY_MODE = 0o755;
/** The relative path from `old` back to the directory that has the files. */
const UP = "../../";
/** The error codes which mean that the file system does not support links, or that this user may not create them. */
const CANNOT_LINK = ["EPERM", "EACCES", "EROFS", "ENOTSUP", "ENOSYS", "EXDEV"];

/**
 * Replaces the files atomically. Like `writeSecret`, it preserves owners, modes and any symbolic links that the
 * operator has set up. `set` is a name for this group of files, because a directory may have several groups. Where
 * links cannot be created, the files are replaced one by one, in the given order.
 */
export function writeTogether(dir: string, set: string, files: readonly NamedFile[]): void {
  makeDirectoryDurably(dir);
  const swap = new Swap(dir, `.${set}.swap`);
  // Clean up after any earlier call that was interrupted.
  swap.settle();
  const changed = files.filter(({ name, text }) => !hasText(join(dir, name), text));
  // A single changed file needs no swap, because an ordinary replacement is already atomic.
  const swapped = changed.length > 1 && swap.replace(changed) ? changed : [];
  // An unchanged file is written too, which corrects its mode.
  for (const file of files) if (!swapped.includes(file)) writerOf(file.secret)(join(dir, file.name), file.text);
}

/** The swap directory of one group of files. */
class Swap {
  readonly #dir: string;
  readonly #name: string;

  constructor(dir: string, name: string) {
    this.#dir = dir;
    this.#name = name;
  }

  /** Returns false, and has changed nothing, if links cannot be made here. */
  replace(files: readonly NamedFile[]): boolean {
    try {
      if (!this.#keepOld(files)) return false;
      for (const { name, text, secret } of files)
        writeInPlaceOf(join(this.#dir, name), this.#path("new", name), text, secret);
      // The new links still lead to the old contents, until `current` is switched in the next step.
      for (const { name } of files) this.#link(this.#throughCurrent(name), join(this.#dir, name));
      this.#link("new", this.#path("current"));
      return true;
    } finally {
      this.settle();
    }
  }

  /** Turns the links back into files with the content that they lead to now. */
  settle(): void {
    if (!existsSync(this.#path())) return;
    for (const name of readdirSync(this.#dir))
      if (linkTextOf(join(this.#dir, name)) === this.#throughCurrent(name)) this.#settleOne(name);
    removeDurably(this.#path());
  }

  #settleOne(name: string): void {
    const path = join(this.#dir, name);
    const current = this.#path("current", name);
    const old = this.#path("old", name);
    const operatorLink = linkTextOf(old);
    // If the link leads nowhere, the file did not exist before, and the switch has not happened.
    if (operatorLink === undefined) return existsSync(current) ? moveDurably(current, path) : removeDurably(path);
    // The operator had linked this file to another location. Write the new content there, and restore that link.
    if (linkTextOf(this.#path("current")) === "new") writeInPlaceOf(current, old, readFileSync(current, "utf8"), false);
    this.#link(isAbsolute(operatorLink) ? operatorLink : operatorLink.slice(UP.length), path);
  }

  /**
   * Creates the swap directory, with `current` pointing at the old contents. Returns false if links are not possible.
   */
  #keepOld(files: readonly NamedFile[]): boolean {
    try {
      for (const directory of [this.#path(), this.#path("old"), this.#path("new")]) {
        mkdirSync(directory);
        chmodSync(directory, DIRECTORY_MODE);
      }
      for (const { name } of files) {
        const path = join(this.#dir, name);
        const old = this.#path("old", name);
        const operatorLink = linkTextOf(path);
        // A symbolic link is copied, and a relative target is adjusted for the deeper directory.
        if (operatorLink !== undefined) symlinkSync(isAbsolute(operatorLink) ? operatorLink : UP + operatorLink, old);
        else if (existsSync(path)) linkSync(path, old);
      }
      symlinkSync("old", this.#path("current"));
    } catch (thrown) {
      if (CANNOT_LINK.includes(String((thrown as NodeJS.ErrnoException).code))) return false;
      throw thrown;
    }
    for (const directory of [this.#path("old"), this.#path(), this.#dir]) syncToDisk(directory);
    return true;
  }

  /** Atomically replaces `path` with a symbolic link to `text`. */
  #link(text: string, path: string): void {
    const temporaryLink = this.#path("link");
    removeDurably(temporaryLink);
    symlinkSync(text, temporaryLink);
    moveDurably(temporaryLink, path);
  }

  #throughCurrent(name: string): string {
    return join(this.#name, "current", name);
  }

  /** A path inside the swap directory, or that directory itself if there are no arguments. */
  #path(...below: readonly string[]): string {
    return join(this.#dir, this.#name, ...below);
  }
}

function writerOf(isSecret: boolean): typeof writeSecret {
  return isSecret ? writeSecret : writePublic;
}

function hasText(path: string, text: string): boolean {
  try {
    return readFileSync(path, "utf8") === text;
  } catch {
    return false; // A missing or unreadable file counts as changed.
  }
}
