/**
 * An object store that keeps each object as a file in a directory, on a local disk or on a mount that all members
 * share. This is the default store for checkpoints.
 *
 * To create an object, it writes `.tmp/<pid>-<n>`, calls fdatasync, links the file to its final name, syncs the
 * directory, and unlinks the temporary file. link(2) fails if the name exists, so an object is never overwritten, and a
 * name never appears without its complete content.
 *
 * Hosts with different user ids can share a store through the group of a setgid directory. Each new file therefore gets
 * the group and permissions (`Access`) that its folder calls for.
 */
import type { Stats } from "node:fs";
import { type FileHandle, link, open, readdir, readFile, stat, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { splitStorePath } from "../layout/by-cluster.ts";
import {
  checkKey,
  checkPrefix,
  type ListRange,
  type ObjectFacts,
  type ObjectStore,
  type StoredObject,
} from "../object-store.ts";
import { isErrno, syncPath, unlessAbsent } from "../restoring/durable-file.ts";
import type { Access } from "./access.ts";
import { fileStoreError } from "./file-errors.ts";
import { accessOf, type Folder, applyAccess, followLateSharing, inFolder } from "./folder.ts";
import { tryReadingAndWritingIn, tryWritingIn } from "./permission-trial.ts";

export const TMP = ".tmp";

/** No write takes this long, so an older temporary file must belong to a process that has died. */
const ABANDONED_AFTER_MS = 86_400_000;
/** Listings skip this directory. It exists if the store has its own volume, and only root may read it. */
export const LOST_AND_FOUND = "lost+found";

type Place = ReturnType<typeof splitStorePath>;

export class FileObjectStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  /** Writes walk down from the `volume`, so that the folders `below` it inherit its access. */
  readonly #place: Place;
  readonly #wallMs: (() => number) | undefined;
  readonly #temporaries: TemporaryFiles;

  /** `wallMs` is this host's clock, which `now` falls back on if the file system is read-only. */
  constructor(root: string, wallMs?: () => number) {
    this.#root = root;
    this.#wallMs = wallMs;
    this.#place = splitStorePath(root);
    this.#temporaries = new TemporaryFiles(this.#place);
    this.url = pathToFileURL(root).href;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    checkKey(key);
    const folderNames = [...this.#place.below, ...key.split("/").slice(0, -1)];
    const writeInto = async (folder: Folder): Promise<"created" | "exists"> =>
      this.#temporaries.withFile(bytes, accessOf(folder), async (temporary) => {
        await this.#temporaries.deleteAbandonedOnce(temporary);
        const result = await linkIfAbsent(temporary, join(folder.path, basename(key)));
        await followLateSharing(folder, temporary);
        return result;
      });
    // `inFolder` creates any missing folders first.
    return this.#withErrorContext("write", key, async () => inFolder(this.#place.volume, folderNames, writeInto));
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const path = this.#path(key);
    return this.#withErrorContext("read", key, () => unlessNoObject(readFile(path)));
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    const path = this.#path(key);
    return this.#withErrorContext("look up", key, async () => {
      const found = await unlessAbsent(stat(path));
      return found?.isFile() === true ? factsOf(found) : undefined;
    });
  }

  async list(prefix: string, { after = "", most = Infinity }: ListRange = {}): Promise<StoredObject[]> {
    checkPrefix(prefix);
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    return this.#withErrorContext("list", prefix, async () => {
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
    await this.#withErrorContext("delete", key, async () => {
      const removed = await unlessAbsent(unlink(path).then(() => true));
      if (removed === true) await syncPath(dirname(path));
    });
  }

  /**
   * The file system's clock, read from the modification time of a new file. On a network mount this is the server's
   * clock. A read-only file system uses this host's clock, since restores must work there; a wrong clock does no harm,
   * because nothing can be deleted.
   */
  async now(): Promise<number> {
    return this.#withErrorContext("get the time for", "", async () => {
      try {
        return Math.floor(await this.#temporaries.withFile(new Uint8Array(), undefined, modifiedAtMs));
      } catch (error) {
        if (this.#wallMs !== undefined && isErrno(error, "EROFS")) return Math.floor(this.#wallMs());
        throw error;
      }
    });
  }

  /** Returns the name under which content with this hash is stored. In a plain directory, that is the hash itself. */
  contentName(sha256: string): string {
    return sha256;
  }

  async createDirectory(): Promise<void> {
    const { volume, below } = this.#place;
    await this.#withErrorContext("create", "", async () => inFolder(volume, below, async () => undefined));
  }

  /**
   * Throws unless this process can start a write. Unlike a real write, it creates no folder, which this user would then
   * own.
   */
  async assertWritable(): Promise<void> {
    const { volume, below } = this.#place;
    await this.#withErrorContext("write", "", async () => tryWritingIn(volume, join(...below, TMP), this.#temporaries));
  }

  /**
   * Throws unless this process can read a sample of the objects under `folder`, and create files beside them. It leaves
   * no files behind.
   */
  async assertCanReadAndWrite(folder: string): Promise<void> {
    const { volume, below } = this.#place;
    await this.#withErrorContext("use", folder, async () =>
      tryReadingAndWritingIn(volume, join(...below, folder), this.#temporaries),
    );
  }

  /** Returns the keys of all files under `folder`, which is empty or ends in a slash. */
  async #keysUnder(folder: string): Promise<string[]> {
    const entries = await unlessAbsent(readdir(join(this.#root, folder), { withFileTypes: true }));
    const found: string[][] = [];
    for (const entry of entries ?? []) {
      if (entry.name.startsWith(".") || entry.name === LOST_AND_FOUND) continue;
      if (entry.isDirectory()) found.push(await this.#keysUnder(`${folder}${entry.name}/`));
      else if (entry.isFile()) found.push([folder + entry.name]);
    }
    return found.flat();
  }

  #path(key: string): string {
    checkKey(key);
    return join(this.#root, key);
  }

  /** Runs `work`, and turns any failure into an `AppError` that names the operation, the key and the store. */
  async #withErrorContext<T>(verb: string, key: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      throw await fileStoreError(error, { verb, key, root: this.#place.volume, url: this.url });
    }
  }
}

function factsOf({ size, mtimeMs }: Stats): ObjectFacts {
  return { bytes: size, modifiedAtMs: Math.floor(mtimeMs) };
}

async function modifiedAtMs(path: string): Promise<number> {
  return (await stat(path)).mtimeMs;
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
    // NFS retries a request whose response was lost, and the retry fails on the link that the first attempt created.
    // The link count shows whether the existing name is ours.
    return (await stat(from)).nlink > 1 ? "created" : "exists";
  }
}

/** Returns undefined if the path is missing or is a directory, because neither is an object. */
async function unlessNoObject<T>(result: Promise<T>): Promise<T | undefined> {
  try {
    return await unlessAbsent(result);
  } catch (error) {
    if (isErrno(error, "EISDIR")) return undefined;
    throw error;
  }
}

/** Creates the files in `.tmp`. Those that a killed process leaves are never listed, and are deleted a day later. */
class TemporaryFiles {
  readonly #place: Place;
  #nextFileNumber = 0;
  #hasDeletedAbandoned = false;

  constructor(place: Place) {
    this.#place = place;
  }

  /**
   * Runs `work` with a durable temporary file, and deletes the file afterwards. `access` is the owner, group and mode
   * that the file needs before it can be linked. Without it, this process's user and umask apply.
   */
  async withFile<T>(bytes: Uint8Array, access: Access | undefined, work: (path: string) => Promise<T>): Promise<T> {
    return inFolder(this.#place.volume, [...this.#place.below, TMP], async (folder) => {
      const { path, handle } = await this.#createIn(folder.path);
      try {
        await fillAndClose(handle, bytes, access);
        return await work(path);
      } finally {
        await unlink(path);
      }
    });
  }

  /** Creates and deletes a test file. Its name starts with a dot, so listings ignore it. */
  async tryCreatingIn(folder: string): Promise<void> {
    const { path, handle } = await this.#createIn(folder, ".trial-");
    await handle.close();
    await unlink(path);
  }

  /**
   * Creates a file with an unused name. It retries on a collision, because processes in different containers may have
   * the same pid.
   */
  async #createIn(folder: string, namePrefix = ""): Promise<{ path: string; handle: FileHandle }> {
    for (;;) {
      const path = join(folder, `${namePrefix}${process.pid}-${this.#nextFileNumber++}`);
      const handle = await openNew(path);
      if (handle !== undefined) return { path, handle };
    }
  }

  /** Cleans up `.tmp` on the first call. `newFile` was just created there, and so gives the file system's own time. */
  async deleteAbandonedOnce(newFile: string): Promise<void> {
    if (this.#hasDeletedAbandoned) return;
    this.#hasDeletedAbandoned = true;
    const nowMs = (await stat(newFile)).mtimeMs;
    const folder = dirname(newFile);
    for (const name of await readdir(folder)) {
      const path = join(folder, name);
      const found = await unlessAbsent(stat(path));
      if (found !== undefined && nowMs - found.mtimeMs > ABANDONED_AFTER_MS) await unlessAbsent(unlink(path));
    }
  }
}

/**
 * Writes and syncs a new file. After a change of owner or mode it uses fsync, because fdatasync need not persist those.
 */
async function fillAndClose(handle: FileHandle, bytes: Uint8Array, access: Access | undefined): Promise<void> {
  try {
    if (access !== undefined) await applyAccess(handle, access);
    await handle.writeFile(bytes);
    await (access === undefined ? handle.datasync() : handle.sync());
  } finally {
    await handle.close();
  }
}

async function openNew(path: string): Promise<FileHandle | undefined> {
  try {
    return await open(path, "wx", 0o660);
  } catch (error) {
    if (isErrno(error, "EEXIST")) return undefined;
    throw error;
  }
}
