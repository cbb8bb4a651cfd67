/**
 * Opens an object store from its URL, which starts with `s3:`, `file:` or `memory:`. `openObjectStore` returns the bare
 * store. `openCheckpointStore` adds the two layers that agents and commands need: a check that the fleet has not moved
 * to another store, and the signing or encryption of objects, which the code calls sealing.
 */
import { fileURLToPath, pathToFileURL } from "node:url";
import { AppError, messageOf } from "@patina/base";
import { FileObjectStore } from "./file/file-object-store.ts";
import { namedMemoryObjectStore } from "./memory/memory-object-store.ts";
import { MoveCheckingObjectStore } from "./moving/move-checking-object-store.ts";
import type { ObjectStore } from "./object-store.ts";
import type { CreateOnlyCheck } from "./s3/create-only-check.ts";
import type { S3Limits } from "./s3/s3-limits.ts";
import { S3ObjectStore, type S3Options } from "./s3/s3-object-store.ts";
import { parseS3Url } from "./s3/s3-url.ts";
import { type Entropy, type KeyRing, readKeyRing } from "./sealing/key-ring.ts";
import { SealedObjectStore } from "./sealing/sealed-object-store.ts";
import type { KeptKey } from "./sealing/key-copies.ts";
import { isFirstKeyRecord } from "./sealing/stored-key-records.ts";
import { UnsealedObjectStore } from "./sealing/unsealed-object-store.ts";

const HINT = "Use s3://bucket/prefix, file:///absolute/directory, or memory:name for a store in this process's memory.";

export interface OpenObjectStore extends Pick<S3Options, "credentials" | "entropy" | "toleratesRace"> {
  /**
   * This host's clock: used by stores without their own (memory, a read-only directory), and compared with the clock of
   * S3.
   */
  readonly wallMs?: () => number;
  readonly s3Limits?: Partial<S3Limits>;
}

/** Makes no request yet, so an unreachable store fails at its first use. */
export function openObjectStore(url: string, { wallMs, s3Limits = {}, ...s3 }: OpenObjectStore = {}): ObjectStore {
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(url)?.[1]?.toLowerCase();
  switch (scheme) {
    case "file":
      return new FileObjectStore(directoryOf(url), wallMs);
    case "s3":
      return new S3ObjectStore(parseS3Url(url), { ...s3, wallMs, limits: s3Limits });
    case "memory": {
      const name = url.slice("memory:".length);
      if (!/^[\w.-]+$/.test(name))
        throw new AppError("object-store", `${url} is not the URL of an object store`, { hint: HINT });
      return namedMemoryObjectStore(name, wallMs);
    }
    default: {
      const what = scheme === undefined ? "is not an object store's URL" : `names no supported object store`;
      throw new AppError("object-store", `${JSON.stringify(url)} ${what}: supported are s3:, file: and memory:`, {
        hint: HINT,
      });
    }
  }
}

export interface OpenCheckpointStore extends Omit<OpenObjectStore, "toleratesRace"> {
  /** The key file of a signed or encrypted store. */
  readonly keyFile?: string | undefined;
  /** The keys themselves, as an alternative to `keyFile`. */
  readonly ring?: KeyRing | undefined;
  /** Whether to reject a store that the fleet has left, or has not finished moving to. The default is true. */
  readonly checksForMove?: boolean;
  /** The cluster for which the store is opened. The store is also rejected if this cluster alone has left it. */
  readonly cluster?: string | undefined;
  /** If true, the store opens even if the key file is unreadable. Each request then fails until the file is fixed. */
  readonly readsKeyLater?: boolean;
  /**
   * If true, writes continue even if the server has stopped respecting If-None-Match. That is safe for agents, which
   * use different object keys for different data. Only the creation of the store's encryption key is still rejected.
   */
  readonly isForAgent?: boolean;
  readonly entropy: Entropy;
  /** Called when a write finds that the record of the store's encryption key is missing or has changed. */
  readonly onKeyChanged?: (() => void) | undefined;
}

export interface CheckpointStore extends ObjectStore {
  /**
   * The test of whether the server respects If-None-Match. It is set only for a bucket whose URL relies on that header.
   */
  readonly createOnly?: Pick<CreateOnlyCheck, "run" | "lastOverwriteError"> | undefined;
  /** Renews and repairs any stored copies of the store's key. Throws if a new process could not open the store. */
  maintainKeyRecords(): Promise<KeptKey | undefined>;
}

/**
 * Opens a store for checkpoints. With a key file, its objects are signed or encrypted. Requests fail if the store needs
 * a key and none is given, or if the store is marked as moved.
 */
export async function openCheckpointStore(url: string, options: OpenCheckpointStore): Promise<CheckpointStore> {
  const { wallMs, s3Limits = {}, entropy, credentials, cluster, checksForMove = true, isForAgent = false } = options;
  // Says which objects may be written even if the server could let two writers overwrite each other.
  const toleratesRace = (key: string): boolean => isForAgent && !isFirstKeyRecord(key);
  const bare = openObjectStore(url, { ...(wallMs && { wallMs }), s3Limits, entropy, credentials, toleratesRace });
  const store = await withSeal(checksForMove ? new MoveCheckingObjectStore(bare, cluster) : bare, options);
  return Object.assign(store, { createOnly: bare instanceof S3ObjectStore ? bare.createOnly : undefined });
}

/** Adds the signing or encryption layer. Without keys, the layer only checks that the store does not need any. */
async function withSeal(
  objects: ObjectStore,
  { keyFile, ring: givenRing, readsKeyLater = false, entropy, onKeyChanged }: OpenCheckpointStore,
): Promise<CheckpointStore> {
  if (givenRing !== undefined) return new SealedObjectStore(objects, { ring: givenRing, entropy });
  if (keyFile === undefined) return new UnsealedObjectStore(objects);
  const rereadRing = async (): Promise<KeyRing> => readKeyRing(keyFile);
  const ring = readsKeyLater ? undefined : await rereadRing();
  return new SealedObjectStore(objects, { ring, rereadRing, entropy, onKeyChanged });
}

/**
 * Opens a store without signing or encryption, to access the records of its key. A moved store is rejected here too.
 */
export function openKeyRecords(url: string, credentials?: S3Options["credentials"]): ObjectStore {
  return new MoveCheckingObjectStore(openObjectStore(url, { credentials }));
}

/** Returns the path in a `file:` URL, and throws if the URL is not valid for a directory. */
export function directoryOf(url: string): string {
  const directory = pathOf(url);
  const [delimiter] = /[#?]/.exec(url) ?? [];
  if (delimiter === undefined) return directory;
  const escaped = url.replaceAll(/[#?]/g, encodeURIComponent);
  throw new AppError("object-store", `${url} has a "${delimiter}", which ends the path of a URL`, {
    hint: `For a directory with that name, write ${escaped}. Checkpoints taken with this URL so far are in ${directory}; to go on there, write ${pathToFileURL(directory).href}`,
  });
}

function pathOf(url: string): string {
  try {
    if (!/^file:\/\/\//i.test(url)) throw new Error("a file URL has three slashes and an absolute path");
    return fileURLToPath(url);
  } catch (error) {
    throw new AppError("object-store", `${url} is not a directory: ${messageOf(error)}`, { hint: HINT, cause: error });
  }
}
