/**
 * Records which names the main thread has sent to the DNS thread's cache, and what each depends on. A name that is
 * removed here is evicted there too, so the limits below bound both caches.
 */
import type { AppChangeKind, AppSnapshot, View } from "@patina/view";
import { LRUCache } from "lru-cache";
import type { NameQuestion, SentMeaning } from "./protocol.ts";
import type { Bytes } from "./wire.ts";

/** The total number of machines in all cached names that exist. Beyond it, the least recently used name is evicted. */
const MACHINES_MAX = 250_000;
/** The fixed memory cost of one name, expressed as a number of machines. */
const MACHINES_PER_NAME = 4;
/**
 * Names that do not exist are cached too, because resolvers try their search domains first. They have a separate limit,
 * so that they cannot evict the names of real apps.
 */
const ABSENT_NAMES_MAX = 2000;

export interface PublishedName {
  readonly key: Bytes;
  readonly question: NameQuestion;
  readonly kind: SentMeaning["kind"];
  /** Set while the DNS thread still has the meaning that the previous agent of this process gave the name. */
  readonly isInherited: boolean;
  /** The snapshots from which the name was resolved. */
  readonly dependencies: readonly AppSnapshot[];
  /** The regions that were known when the name was resolved. */
  readonly regions: View["regions"];
  /** The number of machines in the dependencies. */
  readonly machines: number;
  /** Called by the view when it changes or drops one of the dependencies. */
  readonly listener: (change: AppChangeKind | "dropped") => void;
  /** When a client was last known to query the name. */
  askedMs: number;
  /** Whether the DNS thread may serve the name from its cache. */
  isCurrent: boolean;
}

/** What the next agent must know about a cached name. It refers to nothing of the agent that has resolved the name. */
export type InheritedName = Pick<PublishedName, "key" | "question" | "kind" | "machines" | "askedMs">;

export class PublishedNames {
  readonly #existing: LRUCache<Bytes, PublishedName>;
  readonly #absent: LRUCache<Bytes, PublishedName>;

  /** `onRemoved` is called for every name that leaves, whether it is deleted or evicted. */
  constructor(onRemoved: (name: PublishedName) => void) {
    const sizeCalculation = ({ machines }: PublishedName): number =>
      Math.min(MACHINES_MAX, machines + MACHINES_PER_NAME);
    this.#existing = new LRUCache({ maxSize: MACHINES_MAX, sizeCalculation, dispose: onRemoved });
    this.#absent = new LRUCache({ max: ABSENT_NAMES_MAX, dispose: onRemoved });
  }

  add(name: PublishedName): void {
    this.delete(name.key); // An earlier entry with this key may be in either cache.
    const cache = name.kind === "exists" ? this.#existing : this.#absent;
    cache.set(name.key, name);
  }

  /** Also marks the name as recently used. */
  get(key: Bytes): PublishedName | undefined {
    return this.#existing.get(key) ?? this.#absent.get(key);
  }

  /** Whether this very entry is still cached. It does not count as a use. */
  includes(name: PublishedName): boolean {
    return this.#existing.peek(name.key) === name || this.#absent.peek(name.key) === name;
  }

  all(): PublishedName[] {
    return [...this.#existing.values(), ...this.#absent.values()];
  }

  delete(key: Bytes): void {
    this.#existing.delete(key);
    this.#absent.delete(key);
  }

  clear(): void {
    this.#existing.clear();
    this.#absent.clear();
  }
}
