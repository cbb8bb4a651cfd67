/**
 * The baseline of a copy that is still being filled: which deletions its rows reflect.
 *
 * Members forget a deletion once every enlisted copy holds it. A new copy lacks it, which is harmless if its rows came
 * from members that had applied the deletion. If they came from a member that had not, the deleted row is among them
 * and no member will ever remove it. The baseline tells the two cases apart. Per origin, it is the lowest version held
 * by the members whose rows were taken. It stays on disk until all these versions are held here.
 *
 *   blank ──first rows──► filling, with a baseline ──all versions of it are held──► complete
 */
import { type Heads, type Holdings, holdsUpTo, NO_HOLDING, type NodeId, type OriginId, originNode } from "@patina/base";
import type { StorePort } from "../ports.js";

export class Baseline {
  readonly #store: StorePort;
  /** Per peer, the versions that its rows reflect because it holds them. */
  readonly #reflected = new Map<NodeId, Heads>();
  /** Per peer that is being filled itself, the baseline that it has reported. */
  readonly #reported = new Map<NodeId, Heads>();
  /** Peers whose versions are included in the baseline. */
  readonly #included = new Set<NodeId>();
  #isBlank: boolean;

  constructor(store: StorePort) {
    this.#store = store;
    const own = originNode(store.origin);
    const isOwn = (origin: OriginId): boolean => originNode(origin) === own;
    this.#isBlank = store.deletions.baseline === undefined && [...store.dependencies().keys()].every(isOwn);
  }

  /** Whether this copy still lacks rows that existed before it. */
  get isFilling(): boolean {
    return !this.#isComplete;
  }

  /** A peer reports what it holds. */
  noteHeld(peer: NodeId, holdings: Holdings): void {
    if (this.#isComplete || this.#included.has(peer)) return;
    this.#reflected.set(
      peer,
      new Map([...holdings].map(([origin, { head, gaps }]) => [origin, (gaps.spans[0]?.[0] ?? head + 1) - 1])),
    );
  }

  /** A peer that is being filled reports its own baseline, which may have become lower. */
  noteReported(peer: NodeId, applied: Heads): void {
    if (this.#isComplete) return;
    this.#reported.set(peer, applied);
    if (applied.size > 0) this.#included.delete(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#reflected.delete(peer);
    this.#reported.delete(peer);
    this.#included.delete(peer);
  }

  /**
   * Includes a peer in the baseline, before its rows are taken. Returns false if the peer has not reported what it
   * holds: its rows must be ignored, and are fetched later. Throws `store-failed`.
   */
  tryInclude(peer: NodeId): boolean {
    if (this.#isComplete || this.#included.has(peer)) return true;
    const reflected = this.#reflected.get(peer);
    if (reflected === undefined) return false;
    const theirs = greatest(reflected, this.#reported.get(peer) ?? new Map());
    const { deletions } = this.#store;
    const before = deletions.baseline;
    const after = before === undefined ? theirs : least(before, theirs);
    if (before === undefined || isLess(after, before)) deletions.noteBaseline(after);
    this.#isBlank = false;
    this.#included.add(peer);
    return true;
  }

  /** Whether the rows here reflect the deletions of this version, although it is not held. */
  covers(origin: OriginId, version: number): boolean {
    return version <= (this.#store.deletions.baseline?.get(origin) ?? 0);
  }

  /** Drops the baseline once all its versions are held. Throws `store-failed`. */
  dropIfHeld(): void {
    const { deletions, origin: own } = this.#store;
    if (deletions.baseline === undefined) return;
    const holdings = this.#store.holdings();
    const isHeld = ([origin, version]: readonly [OriginId, number]): boolean =>
      origin === own || holdsUpTo(holdings.get(origin) ?? NO_HOLDING, version);
    if (![...deletions.baseline].every(isHeld)) return;
    deletions.noteBaseline(undefined);
    for (const peer of [...this.#reflected.keys()]) this.forgetPeer(peer);
  }

  get #isComplete(): boolean {
    return !this.#isBlank && this.#store.deletions.baseline === undefined;
  }
}

function greatest(a: Heads, b: Heads): Map<OriginId, number> {
  const heads = new Map(a);
  for (const [origin, version] of b) heads.set(origin, Math.max(version, heads.get(origin) ?? 0));
  return heads;
}

/** The lower version of each origin that is in both. */
function least(a: Heads, b: Heads): Map<OriginId, number> {
  return new Map(
    [...a].flatMap(([origin, version]) => (b.has(origin) ? [[origin, Math.min(version, b.get(origin) ?? 0)]] : [])),
  );
}

function isLess(a: Heads, b: Heads): boolean {
  return [...b].some(([origin, version]) => (a.get(origin) ?? 0) < version);
}
