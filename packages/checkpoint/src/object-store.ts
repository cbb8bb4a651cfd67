/**
 * The interface of the object store that holds checkpoints, which can be an S3 bucket, a directory or memory. It has
 * create-only PUT, GET, HEAD, LIST and DELETE. Objects are never overwritten, so checkpoints need no other guarantee.
 * Callers do not trust the store's integrity either, and check every object by its SHA-256.
 *
 * Every implementation passes the suite in `testing/object-store-suite.ts`.
 */
import { AppError } from "@patina/base";

/** Facts that a store knows without reading the object. */
export interface ObjectFacts {
  readonly bytes: number;
  /** When the object was created, by the clock of `now()`. It may be rounded down to a whole second. */
  readonly modifiedAtMs: number;
  /**
   * Set if a lifecycle rule has archived the object, so that it cannot be read immediately. Only `head` reports this.
   */
  readonly isArchived?: true;
}

export interface StoredObject extends ObjectFacts {
  readonly key: string;
}

/** Restricts a listing, for callers whose cost must not grow with the size of the store. */
export interface ListRange {
  /** Only keys that sort after this text. */
  readonly after?: string;
  /** The maximum number of objects to return. */
  readonly most?: number;
}

export interface ObjectStore {
  /** The URL that opens this store, for messages. Never contains credentials. */
  readonly url: string;
  /**
   * Creates the complete object or nothing. Of several concurrent calls for one key exactly one creates it, and the
   * others change nothing. Both results mean that the object is durable.
   */
  putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists">;
  get(key: string): Promise<Uint8Array | undefined>;
  head(key: string): Promise<ObjectFacts | undefined>;
  /** The objects whose key starts with `prefix`, sorted by key. */
  list(prefix: string, range?: ListRange): Promise<StoredObject[]>;
  /** Succeeds if the object does not exist. */
  delete(key: string): Promise<void>;
  /**
   * The store's clock in milliseconds, rounded like `modifiedAtMs`. Ages are measured with it alone, so that no host's
   * wrong clock makes an object look old.
   */
  now(): Promise<number>;
  /**
   * Returns the object name for content with this SHA-256. The name is the hash itself, except in an encrypted store,
   * whose names must not reveal the content. It always has 64 hex digits.
   */
  contentName(sha256: string): string;
}

const KEY_LENGTH_MAX = 512;
const SEGMENT = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,199}$/;

/**
 * Throws unless `key` means the same object in every store: segments of `[A-Za-z0-9._-]` between slashes, none of which
 * starts with a dot or a dash, and at most 512 bytes.
 */
export function checkKey(key: string): void {
  if (isKey(key)) return;
  throw new AppError("object-store", `${JSON.stringify(key)} is not an object key`, {
    hint: "Use letters, digits, dot, dash and underscore between slashes; no part may start with a dot or a dash.",
  });
}

/** True for keys that `checkKey` accepts. */
export function isKey(text: string): boolean {
  return text.length <= KEY_LENGTH_MAX && text.split("/").every((segment) => SEGMENT.test(segment));
}

/** Like `checkKey`, for the beginning of a key, which may be empty or end in a slash. */
export function checkPrefix(prefix: string): void {
  if (prefix !== "") checkKey(prefix.endsWith("/") ? prefix.slice(0, -1) : prefix);
}
