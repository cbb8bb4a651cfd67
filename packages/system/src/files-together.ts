/**
 * Replaces several files of one directory in a single step, such as a certificate and its key. Whenever the power fails, their usual
 * paths lead either to all the old contents or to all the new ones, so a reader needs no recovery and no knowledge of this method.
 *
 * A rename replaces only one name. So for a moment, each file becomes a symbolic link through one shared link, `current`:
 *
 *   member.key → .iad.swap/current/member.key
 *   .iad.swap/current → old, and then → new
 *   .iad.swap/old/member.key       a hard link to the old file
 *   .iad.swap/new/member.key
 *
 * Afterwards they are plain files again. The next call tidies up after an interrupted one.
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

/** The agent's user must get through these directories under any umask. The files have their own modes. */
const PASSABLE = 0o755;
/** From `old` back to the directory of the files. */
const UP = "../../";
/** The file system has no links, or this user may not make them here. */
const CANNOT_LINK = ["EPERM", "EACCES", "EROFS", "ENOTSUP", "ENOSYS", "EXDEV"];

/**
 * Owners, modes and the operator's own links are kept, as by `writeSecret`. `set` names this set of files, since a directory
 * may have several. Where links cannot be made, the files are replaced one by one, in the given order.
 */
export function writeTogether(dir: string, set: string, files: readonly NamedFile[]): void {
  makeDirectoryDurably(dir);
  const swap = new Swap(dir, `.${set}.swap`);
  swap.settle();
  const changed = files.filter(({ name, text }) => !hasText(join(dir, name), text));
  const swapped = changed.length > 1 && swap.replace(changed) ? changed : [];
  // An unchanged file is written too, which corrects its mode.
  for (const file of files) if (!swapped.includes(file)) writerOf(file.secret)(join(dir, file.name), file.text);
}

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
    const [path, current, old] = [join(this.#dir, name), this.#path("current", name), this.#path("old", name)];
    const ownLink = linkTextOf(old);
    if (ownLink === undefined) return existsSync(current) ? moveDurably(current, path) : removeDurably(path);
    // The operator keeps this file elsewhere, so the content goes there, and the link returns.
    if (linkTextOf(this.#path("current")) === "new") writeInPlaceOf(current, old, readFileSync(current, "utf8"), false);
    this.#link(isAbsolute(ownLink) ? ownLink : ownLink.slice(UP.length), path);
  }

  #keepOld(files: readonly NamedFile[]): boolean {
    try {
      for (const made of [this.#path(), this.#path("old"), this.#path("new")]) {
        mkdirSync(made);
        chmodSync(made, PASSABLE);
      }
      for (const { name } of files) {
        const [path, old] = [join(this.#dir, name), this.#path("old", name)];
        const ownLink = linkTextOf(path);
        if (ownLink !== undefined) symlinkSync(isAbsolute(ownLink) ? ownLink : UP + ownLink, old);
        else if (existsSync(path)) linkSync(path, old);
      }
      symlinkSync("old", this.#path("current"));
    } catch (thrown) {
      if (CANNOT_LINK.includes(String((thrown as NodeJS.ErrnoException).code))) return false;
      throw thrown;
    }
    for (const made of [this.#path("old"), this.#path(), this.#dir]) syncToDisk(made);
    return true;
  }

  #link(text: string, path: string): void {
    const aside = this.#path("link");
    removeDurably(aside);
    symlinkSync(text, aside);
    moveDurably(aside, path);
  }

  #throughCurrent(name: string): string {
    return join(this.#name, "current", name);
  }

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
    return false; // It is missing or unreadable, and is replaced.
  }
}
