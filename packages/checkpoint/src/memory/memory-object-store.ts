/**
 * An object store that keeps its objects in memory, and loses them when the process exits. It has a URL such as
 * `memory:name`, and is meant for tests, simulations and trying out a region.
 */
import {
  checkKey,
  checkPrefix,
  type ListRange,
  type ObjectFacts,
  type ObjectStore,
  type StoredObject,
} from "../object-store.ts";

export class MemoryObjectStore implements ObjectStore {
  readonly url: string;
  readonly #objects = new Map<string, { readonly bytes: Uint8Array; readonly modifiedAtMs: number }>();
  readonly #wallMs: () => number;

  /** `wallMs` is by default a clock that stands still. */
  constructor(name = "unnamed", wallMs: () => number = () => 0) {
    this.url = `memory:${name}`;
    this.#wallMs = wallMs;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    checkKey(key);
    if (this.#objects.has(key)) return "exists";
    const copy = new Uint8Array(bytes); // slice() of a Buffer would share its memory.
    this.#objects.set(key, { bytes: copy, modifiedAtMs: Math.floor(this.#wallMs()) });
    return "created";
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    checkKey(key);
    const found = this.#objects.get(key);
    return found === undefined ? undefined : new Uint8Array(found.bytes);
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    checkKey(key);
    const found = this.#objects.get(key);
    return found === undefined ? undefined : { bytes: found.bytes.length, modifiedAtMs: found.modifiedAtMs };
  }

  async list(prefix: string, { after = "", most }: ListRange = {}): Promise<StoredObject[]> {
    checkPrefix(prefix);
    const found = [...this.#objects].filter(([key]) => key.startsWith(prefix) && key > after);
    return found
      .map(([key, { bytes, modifiedAtMs }]) => ({ key, bytes: bytes.length, modifiedAtMs }))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
      .slice(0, most);
  }

  async delete(key: string): Promise<void> {
    checkKey(key);
    this.#objects.delete(key);
  }

  async now(): Promise<number> {
    return Math.floor(this.#wallMs());
  }

  contentName(sha256: string): string {
    return sha256;
  }
}

const storesByName = new Map<string, MemoryObjectStore>();

/** Returns the same store for the same name throughout this process, with the clock of the first caller. */
export function namedMemoryObjectStore(name: string, wallMs?: () => number): MemoryObjectStore {
  const store = storesByName.get(name) ?? new MemoryObjectStore(name, wallMs);
  storesByName.set(name, store);
  return store;
}
