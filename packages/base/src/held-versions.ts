/**
 * Keeps a replica's version vector in memory, so that replication can tell quickly whether a peer has other writes.
 * Each database that writes to the cluster is an "origin", and its transactions are numbered "versions". A "holding"
 * says which of them this replica has applied. For versions 1-4 and 7, its `head` is 7, and its `gaps` are 5-6.
 *
 * A region remembers every origin that has ever written to it, which can be thousands. The hash and the list of changed
 * origins are therefore maintained incrementally, and only `all` may get slower as origins accumulate:
 *
 * - Each change increases `revision`, and moves its origin to the front of a linked list. To find what has changed
 *   since revision 40, walk the list from the front until an entry's revision is 40 or less.
 * - The hash is a sum with one term per origin, in two 32-bit halves that wrap around (`>>> 0`). When it is requested,
 *   the old terms of the changed origins are subtracted, and their new terms are added.
 */
import { type Holding, type Holdings, NO_HOLDING } from "./holding.ts";
import { formatHashAsHex, holdingHash } from "./holdings-hash.ts";
import { type NodeId, type OriginId, originNode } from "./ids.ts";

/** The read-only view of a `HeldTable`. */
export interface HeldVersions {
  /** Undefined if no version of the origin is held. */
  get(origin: OriginId): Holding | undefined;
  /** The node's origins of which at least one version is held. */
  originsOf(node: NodeId): OriginId[];
  /** The number of origins of which at least one version is held. */
  readonly size: number;
  /** The total number of versions in all gaps. */
  readonly missingCount: number;
  /** A counter that increases whenever a holding changes. Callers save it to find out later what has changed. */
  readonly revision: number;
  /** The origins that have changed since the given revision, most recent first. */
  changedSince(revision: number): OriginId[];
  /** The `holdingsHash` of all origins except those in `without`. */
  hash(without?: Iterable<OriginId>): string;
  /** Returns an immutable copy of all holdings. The copy is cached until the next change. */
  all(): Holdings;
}

/** An entry in a linked list of origins, ordered by their last change. A change moves its origin to the front. */
interface Entry {
  readonly origin: OriginId;
  /** The table's revision when this origin last changed. */
  revision: number;
  older: Entry | undefined;
  newer: Entry | undefined;
  /** The two halves of this origin's contribution to the hash, as of the last `#updateHash`. */
  high: number;
  low: number;
}

export class HeldTable implements HeldVersions {
  readonly #holdings = new Map<OriginId, Holding>();
  /** An entry stays when its origin is removed, so that `changedSince` reports the removal. */
  readonly #entries = new Map<OriginId, Entry>();
  readonly #originsByNode = new Map<NodeId, readonly OriginId[]>();
  #newest: Entry | undefined;
  #revision = 0;
  #missingCount = 0;
  /** The two halves of the hash of all origins, and the revision at which they were last brought up to date. */
  #hashed = { revision: 0, high: 0, low: 0 };
  #cachedCopy: Holdings | undefined;

  get size(): number {
    return this.#holdings.size;
  }

  get missingCount(): number {
    return this.#missingCount;
  }

  get revision(): number {
    return this.#revision;
  }

  get(origin: OriginId): Holding | undefined {
    return this.#holdings.get(origin);
  }

  originsOf(node: NodeId): OriginId[] {
    return (this.#originsByNode.get(node) ?? []).filter((origin) => this.#holdings.has(origin));
  }

  /** Replaces an origin's holding. `head` is the highest version, so a head of 0 removes the origin. */
  set(origin: OriginId, holding: Holding): void {
    const before = this.#holdings.get(origin) ?? NO_HOLDING;
    if (holding.head === before.head && holding.gaps.equals(before.gaps)) return;
    this.#missingCount += holding.gaps.size - before.gaps.size;
    if (holding.head === NO_HOLDING.head) this.#holdings.delete(origin);
    else this.#holdings.set(origin, holding);
    this.#cachedCopy = undefined;
    const entry = this.#entries.get(origin) ?? this.#addEntry(origin);
    entry.revision = ++this.#revision;
    this.#moveToFront(entry);
  }

  changedSince(revision: number): OriginId[] {
    const origins: OriginId[] = [];
    for (let entry = this.#newest; entry !== undefined && entry.revision > revision; entry = entry.older)
      origins.push(entry.origin);
    return origins;
  }

  hash(without: Iterable<OriginId> = []): string {
    let { high, low } = this.#updateHash();
    for (const origin of without) {
      const entry = this.#entries.get(origin);
      if (entry === undefined) continue;
      high = (high - entry.high) >>> 0;
      low = (low - entry.low) >>> 0;
    }
    return formatHashAsHex(high, low);
  }

  all(): Holdings {
    return (this.#cachedCopy ??= new Map(this.#holdings));
  }

  /** Updates the hash, which is a sum, by replacing the contributions of the origins that have changed. */
  #updateHash(): { high: number; low: number } {
    let { high, low } = this.#hashed;
    for (let entry = this.#newest; entry !== undefined && entry.revision > this.#hashed.revision; entry = entry.older) {
      const holding = this.#holdings.get(entry.origin);
      const [newHigh, newLow] = holding === undefined ? [0, 0] : holdingHash(entry.origin, holding);
      high = (high - entry.high + newHigh) >>> 0;
      low = (low - entry.low + newLow) >>> 0;
      entry.high = newHigh;
      entry.low = newLow;
    }
    this.#hashed = { revision: this.#revision, high, low };
    return this.#hashed;
  }

  #addEntry(origin: OriginId): Entry {
    const entry: Entry = { origin, revision: 0, older: undefined, newer: undefined, high: 0, low: 0 };
    this.#entries.set(origin, entry);
    const node = originNode(origin);
    const earlierOrigins = this.#originsByNode.get(node) ?? [];
    this.#originsByNode.set(node, earlierOrigins.concat(origin));
    return entry;
  }

  #moveToFront(entry: Entry): void {
    if (entry === this.#newest) return;
    // Unlink the entry from its neighbours, and then link it in as the newest.
    if (entry.older !== undefined) entry.older.newer = entry.newer;
    if (entry.newer !== undefined) entry.newer.older = entry.older;
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest !== undefined) this.#newest.newer = entry;
    this.#newest = entry;
  }
}
