/**
 * Objects as files in a directory, on a local disk or on a mount that all members share. This is the default store.
 *
 * A create-only PUT writes `.tmp/<pid>-<n>`, calls fdatasync, links the file to its name, syncs the directory, and unlinks the
 * temporary file. link(2) fails if the name exists, which makes the write create-only, and a name never appears without its
 * complete content. Files that a killed process leaves in `.tmp` are never listed, and are deleted a day later.
 */
import type { Stats } from "node:fs";
import { type FileHandle, link, open, readdir, readFile, stat, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { AppError, type ErrorCode, messageOf } from "@patina/base";
import { isErrno, makeDirectory, syncPath, unlessAbsent } from "../restoring/durable-file.js";
import {
  checkKey,
  checkPrefix,
  type ListRange,
  type ObjectFacts,
  type ObjectStore,
  type StoredObject,
} from "../object-store.js";

const TMP = ".tmp";
/** No write takes this long, so the process that began an older file has died. */
const ABANDONED_AFTER_MS = 86_400_000;
const HINTS: Readonly<Record<string, string>> = {
  EACCES: "Let the user this process runs as read and write the directory.",
  ENOSPC: "Free space on the volume.",
  EROFS: "Mount the volume writable.",
  EPERM: "Use a file system with hard links: they are what makes a create atomic.",
  ENOTSUP: "Use a file system with hard links: they are what makes a create atomic.",
};

/** The same codes as for the faults of an S3 server, so that scripts can rely on them. */
const CODES: Readonly<Record<string, ErrorCode>> = {
  EACCES: "object-store-access-denied",
  EROFS: "object-store-access-denied",
  ENOSPC: "object-store-full",
  EDQUOT: "object-store-full",
  EIO: "object-store-unreachable",
  ESTALE: "object-store-unreachable",
  ENOTCONN: "object-store-unreachable",
  EHOSTDOWN: "object-store-unreachable",
  ETIMEDOUT: "object-store-timeout",
};

export class FileObjectStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  readonly #wallMs: (() => number) | undefined;
  #written = 0;
  #isTidied = false;

  /** `wallMs`: this host's clock, used if the store is read-only. */
  constructor(root: string, wallMs?: () => number) {
    this.#root = root;
    this.#wallMs = wallMs;
    this.url = pathToFileURL(root).href;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    const path = this.#path(key);
    return this.#named("write", key, async () => {
      await makeDirectory(dirname(path));
      const temporary = await this.#writeTemporary(bytes);
      try {
        await this.#tidyOnce(temporary);
        return await linkIfAbsent(temporary, path);
      } finally {
        await unlink(temporary);
      }
    });
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const path = this.#path(key);
    return this.#named("read", key, () => unlessNoObject(readFile(path)));
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    const path = this.#path(key);
    return this.#named("look up", key, async () => {
      const found = await unlessAbsent(stat(path));
      return found?.isFile() === true ? factsOf(found) : undefined;
    });
  }

  async list(prefix: string, { after = "", most = Infinity }: ListRange = {}): Promise<StoredObject[]> {
    checkPrefix(prefix);
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    return this.#named("list", prefix, async () => {
      const keys = (await this.#keysUnder(folder)).filter((key) => key.startsWith(prefix) && key > after);
      const found: StoredObject[] = [];
      for (const key of keys.sort()) {
        if (found.length >= most) break;
        const file = await unlessAbsent(stat(join(this.#root, key)));
        if (file !== undefined) found.push({ key, ...factsOf(file) });
      }
      return found;
    });
  }

  async delete(key: string): Promise<void> {
    const path = this.#path(key);
    await this.#named("delete", key, async () => {
      const removed = await unlessAbsent(unlink(path).then(() => true));
      if (removed === true) await syncPath(dirname(path));
    });
  }

  /**
   * The file system's clock, read from the modification time of a new file. On a network mount this is the server's clock. A
   * read-only file system uses this host's clock, since restores must work there; a wrong clock does no harm, because
   * nothing can be deleted.
   */
  async now(): Promise<number> {
    return this.#named("get the time for", "", async () => {
      try {
        return await this.#timeOfNewFile();
      } catch (error) {
        if (this.#wallMs !== undefined && isErrno(error, "EROFS")) return Math.floor(this.#wallMs());
        throw error;
      }
    });
  }

  contentName(sha256: string): string {
    return sha256;
  }

  async #timeOfNewFile(): Promise<number> {
    const temporary = await this.#writeTemporary(new Uint8Array());
    try {
      return Math.floor((await stat(temporary)).mtimeMs);
    } finally {
      await unlink(temporary);
    }
  }

  /** All files under a folder. `folder` is empty or ends in a slash. */
  async #keysUnder(folder: string): Promise<string[]> {
    const entries = await unlessAbsent(readdir(join(this.#root, folder), { withFileTypes: true }));
    const found: string[][] = [];
    for (const entry of entries ?? []) {
      if (entry.name.startsWith(".")) continue;
      if (entry.isDirectory()) found.push(await this.#keysUnder(`${folder}${entry.name}/`));
      else if (entry.isFile()) found.push([folder + entry.name]);
    }
    return found.flat();
  }

  /** O_EXCL avoids collisions, because processes in different containers may have the same pid. */
  async #writeTemporary(bytes: Uint8Array): Promise<string> {
    const folder = join(this.#root, TMP);
    await makeDirectory(folder);
    for (;;) {
      const path = join(folder, `${process.pid}-${this.#written++}`);
      const handle = await openNew(path);
      if (handle === undefined) continue;
      try {
        await handle.writeFile(bytes);
        await handle.datasync();
      } catch (error) {
        await unlink(path);
        throw error;
      } finally {
        await handle.close();
      }
      return path;
    }
  }

  /** Deletes abandoned files in `.tmp`. Their age is measured against the newest file there, by the file system's own clock. */
  async #tidyOnce(newest: string): Promise<void> {
    if (this.#isTidied) return;
    this.#isTidied = true;
    const nowMs = (await stat(newest)).mtimeMs;
    for (const name of await readdir(dirname(newest))) {
      const path = join(dirname(newest), name);
      const found = await unlessAbsent(stat(path));
      if (found !== undefined && nowMs - found.mtimeMs > ABANDONED_AFTER_MS) await unlessAbsent(unlink(path));
    }
  }

  #path(key: string): string {
    checkKey(key);
    return join(this.#root, key);
  }

  async #named<T>(verb: string, key: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const code = error instanceof Error && "code" in error ? String(error.code) : "";
      const hint = HINTS[code];
      const message = `cannot ${verb} ${key || "the objects"} in ${this.url}: ${messageOf(error)}`;
      throw new AppError(CODES[code] ?? "object-store", message, {
        cause: error,
        ...(hint === undefined ? {} : { hint }),
        details: { object: key, store: this.url },
      });
    }
  }
}

function factsOf({ size, mtimeMs }: Stats): ObjectFacts {
  return { bytes: size, modifiedAtMs: Math.floor(mtimeMs) };
}

async function openNew(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, "wx", 0o660);
  } catch (error) {
    if (isErrno(error, "EEXIST")) return undefined;
    throw error;
  }
}

/** Syncs the directory even if the object exists, since the process that created it may not have done so yet. */
async function linkIfAbsent(from: string, to: string): Promise<"created" | "exists"> {
  try {
    await link(from, to);
    await syncPath(dirname(to));
    return "created";
  } catch (error) {
    if (!isErrno(error, "EEXIST")) throw error;
    await syncPath(dirname(to));
    // NFS repeats a request whose answer was lost, and then finds its own link.
    return (await stat(from)).nlink > 1 ? "created" : "exists";
  }
}

async function unlessNoObject<T>(result: Promise<T>): Promise<T | undefined> {
  try {
    return await unlessAbsent(result);
  } catch (error) {
    if (isErrno(error, "EISDIR")) return undefined;
    throw error;
  }
}
