/**
 * The holdings of one copy, kept up to date. A region knows every database that ever wrote to it, so only `all` may take
 * longer with more origins.
 */
import { type Holding, holdingHash, type Holdings, hashText } from "./holding.js";
import { type NodeId, type OriginId, originNode } from "./ids.js";
import { Ranges } from "./ranges.js";

export interface HeldVersions {
  /** Undefined if no version of the origin is held. */
  get(origin: OriginId): Holding | undefined;
  /** The databases of a node with a held version. */
  originsOf(node: NodeId): OriginId[];
  /** Origins with a held version. */
  readonly size: number;
  /** Versions in all gaps. */
  readonly missingCount: number;
  /** Grows with every change. */
  readonly mark: number;
  /** The origins that have changed after this mark, the latest first. */
  changedSince(mark: number): OriginId[];
  /** The `holdingsHash` of all origins except these. */
  hash(without?: Iterable<OriginId>): string;
  /** A copy that never changes. It is made at most once for each mark. */
  all(): Holdings;
}

/** An origin in the list of changes, which is linked so that a change can move it to the front. */
interface Entry {
  readonly origin: OriginId;
  mark: number;
  older: Entry | undefined;
  newer: Entry | undefined;
  /** Its share of the hash, when that was last brought up to date. */
  high: number;
  low: number;
}

export class HeldTable implements HeldVersions {
  readonly #holdings = new Map<OriginId, Holding>();
  readonly #entries = new Map<OriginId, Entry>();
  readonly #byNode = new Map<NodeId, readonly OriginId[]>();
  #newest: Entry | undefined;
  #mark = 0;
  #missingCount = 0;
  #hashed = { mark: 0, high: 0, low: 0 };
  #copy: Holdings | undefined;

  get size(): number {
    return this.#holdings.size;
  }

  get missingCount(): number {
    return this.#missingCount;
  }

  get mark(): number {
    return this.#mark;
  }

  get(origin: OriginId): Holding | undefined {
    return this.#holdings.get(origin);
  }

  originsOf(node: NodeId): OriginId[] {
    return (this.#byNode.get(node) ?? []).filter((origin) => this.#holdings.has(origin));
  }

  set(origin: OriginId, holding: Holding): void {
    const before = this.#holdings.get(origin);
    if (holding.head === (before?.head ?? 0) && holding.gaps.equals(before?.gaps ?? Ranges.empty)) return;
    this.#missingCount += holding.gaps.size - (before?.gaps.size ?? 0);
    if (holding.head === 0) this.#holdings.delete(origin);
    else this.#holdings.set(origin, holding);
    this.#copy = undefined;
    this.#moveToFront(origin);
  }

  changedSince(mark: number): OriginId[] {
    const origins: OriginId[] = [];
    for (let entry = this.#newest; entry !== undefined && entry.mark > mark; entry = entry.older)
      origins.push(entry.origin);
    return origins;
  }

  hash(without: Iterable<OriginId> = []): string {
    let { high, low } = this.#rehash();
    for (const origin of without) {
      const entry = this.#entries.get(origin);
      high = (high - (entry?.high ?? 0)) >>> 0;
      low = (low - (entry?.low ?? 0)) >>> 0;
    }
    return hashText(high, low);
  }

  all(): Holdings {
    return (this.#copy ??= new Map(this.#holdings));
  }

  #rehash(): { high: number; low: number } {
    let { high, low } = this.#hashed;
    for (let entry = this.#newest; entry !== undefined && entry.mark > this.#hashed.mark; entry = entry.older) {
      const holding = this.#holdings.get(entry.origin);
      const [newHigh, newLow] = holding === undefined ? [0, 0] : holdingHash(entry.origin, holding);
      high = (high - entry.high + newHigh) >>> 0;
      low = (low - entry.low + newLow) >>> 0;
      entry.high = newHigh;
      entry.low = newLow;
    }
    this.#hashed = { mark: this.#mark, high, low };
    return this.#hashed;
  }

  #moveToFront(origin: OriginId): void {
    let entry = this.#entries.get(origin);
    if (entry === undefined) {
      entry = { origin, mark: 0, older: undefined, newer: undefined, high: 0, low: 0 };
      this.#entries.set(origin, entry);
      this.#byNode.set(originNode(origin), (this.#byNode.get(originNode(origin)) ?? []).concat(origin));
    }
    entry.mark = ++this.#mark;
    if (entry === this.#newest) return;
    if (entry.older !== undefined) entry.older.newer = entry.newer;
    if (entry.newer !== undefined) entry.newer.older = entry.older;
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest !== undefined) this.#newest.newer = entry;
    this.#newest = entry;
  }
}
