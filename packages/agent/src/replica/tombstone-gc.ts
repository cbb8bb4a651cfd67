/**
 * Garbage collection of tombstones. A deletion may be forgotten once every enlisted member holds it on disk. A copy
 * that missed a forgotten deletion must be replaced, or it would bring the deleted rows back.
 */
import {
  type Heads,
  type Hlc,
  hlcFromMs,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
} from "@patina/base";
import { type Frame, type OriginRanges, Stability } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { Baseline } from "./baseline.js";
import type { StorePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";

/** After this many disk syncs, every member has reported the versions that any member held before them. */
const SYNCS_PER_ROUND_MAX = 4;

export class TombstoneGc {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #baseline: Baseline;
  readonly #stability: Stability;
  #durableHoldings: Holdings | undefined;
  /** Per member, the latest timestamp of a deletion that it has forgotten. */
  readonly #horizons = new Map<NodeId, Hlc>();
  /** The latest stable versions, and the copies that reported them. */
  #stable: { readonly heads: Heads; readonly copies: readonly OriginId[] } = { heads: new Map(), copies: [] };
  /** Number of rounds since the start that found stable versions. */
  rounds = 0;
  /** The seeds that may be other members. */
  #seeds: readonly string[];

  constructor(store: StorePort, config: AgentConfig, baseline: Baseline, seeds: readonly string[] = []) {
    this.#seeds = seeds;
    this.#baseline = baseline;
    this.#stability = new Stability(SYNCS_PER_ROUND_MAX * config.syncEveryMs);
    this.#store = store;
    this.#config = config;
  }

  /** A member reports what it holds on disk. Reports of members that are not enlisted are ignored. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const copy = this.#store.members.copies().find((each) => originNode(each) === member);
    if (copy !== undefined) this.#stability.noteHeld(copy, holdings);
  }

  /** Records that everything held now is on disk, and that no dependency is missing. */
  noteDurable(): void {
    this.#durableHoldings = this.#store.holdings();
  }

  /**
   * The versions held when that was last the case. In a busy cluster the latest versions are never on disk yet, but
   * other members may rely on these.
   */
  get durableHoldings(): Holdings | undefined {
    return this.#durableHoldings;
  }

  /** This seed is another name of this node. */
  noteOwnSeed(own: string): void {
    this.#seeds = this.#seeds.filter((seed) => seed !== own);
  }

  /**
   * False while this copy has seeds, but its list has never had another member. If it forgot a deletion then, every member
   * that it meets later would lack that version, take itself for outdated, and start empty. The list survives restarts.
   */
  get #hasJoined(): boolean {
    if (this.#seeds.length === 0) return true;
    const { members, origin } = this.#store;
    const isOther = (node: NodeId): boolean => node !== originNode(origin);
    if (members.roster().some(isOther)) return true;
    return [...this.#store.holdings().keys()]
      .map(originNode)
      .some((node) => isOther(node) && members.isNodeEvicted(node));
  }

  /** Tells the store which tombstones may be forgotten. */
  run(now: Now): void {
    if (this.#durableHoldings === undefined) return;
    this.noteHeld(originNode(this.#store.origin), this.#durableHoldings);
    const copies = this.#store.members.copies();
    const heads = this.#stability.advance(copies, now);
    if (heads === undefined) return;
    this.#store.deletions.noteCaughtUp();
    if (!this.#hasJoined) return;
    this.rounds++;
    this.#stable = { heads, copies };
    const before = (ms: number): Hlc => hlcFromMs(Math.max(0, now.wallMs - ms));
    const { tombstoneTtlMs, tombstoneTtlMinMs } = this.#config;
    this.#store.deletions.noteStable(heads, before(tombstoneTtlMs), before(tombstoneTtlMinMs));
  }

  /**
   * Frames that precede an answer. `horizon` tells which deletions our rows reflect beyond the versions held, while
   * this copy is still being filled. `forgotten` has the versions whose deletions we have forgotten, limited to those
   * wanted. Throws `store-failed`.
   */
  horizonFrames(to: NodeId, wants?: readonly OriginRanges[]): ReplicaEffect[] {
    const { deletions } = this.#store;
    const forgotten = deletions.forgotten();
    const lowest = wants && new Map(wants.map(({ origin, versions }) => [origin, versions.spans[0]?.[0] ?? Infinity]));
    const relevant = [...forgotten].filter(
      ([origin, version]) => !lowest || (lowest.get(origin) ?? Infinity) <= version,
    );
    const applied = deletions.baseline ?? new Map<OriginId, number>();
    if (relevant.length === 0 && applied.size === 0) return [];
    const horizon = { kind: "frame", to, frame: { kind: "horizon", stamp: deletions.horizon, applied } } as const;
    if (relevant.length === 0) return [horizon];
    // Older releases rely on `copy`: if all copies held these versions, so did the one that asks.
    const { heads, copies } = this.#stable;
    const isHeldByAll = relevant.every(([origin, version]) => version <= (heads.get(origin) ?? 0));
    const copy = isHeldByAll ? copies.find((each) => originNode(each) === to) : undefined;
    return [horizon, { kind: "frame", to, frame: { kind: "forgotten", heads: new Map(relevant), copy } }];
  }

  /** Before its answer, a member reports which deletions its rows reflect. */
  noteHorizon(from: NodeId, { stamp, applied }: Extract<Frame, { kind: "horizon" }>): void {
    this.#horizons.set(from, stamp);
    this.#baseline.noteReported(from, applied);
  }

  /**
   * Whether this copy is too old for a peer that has forgotten deletions up to these versions and cannot send them any
   * more. That is so if one of them is missing here, could have removed a row that we have, and is not reflected in our
   * rows. Otherwise the missing deletions are recorded as forgotten here, too. Throws `store-failed`.
   */
  isTooOldFor(from: NodeId, { heads }: Extract<Frame, { kind: "forgotten" }>, now: Now): boolean {
    const { deletions, origin: own } = this.#store;
    const mine = this.#store.holdings();
    const lacking = [...heads].filter(
      ([origin, version]) => origin !== own && !holdsUpTo(mine.get(origin) ?? NO_HOLDING, version),
    );
    if (lacking.length === 0) return false;
    const horizon = this.#horizons.get(from) ?? this.#latestForgotten(now);
    const isUnapplied = lacking.some(([origin, version]) => !this.#baseline.covers(origin, version));
    if (isUnapplied && deletions.hasRowsUpTo(horizon)) return true;
    deletions.noteForgotten(new Map(lacking), horizon);
    return false;
  }

  /** Whether the member reports the timestamp up to which it has forgotten deletions. Older releases do not. */
  reportsHorizon(member: NodeId): boolean {
    return this.#horizons.has(member);
  }

  /** The estimate for older releases, which do not report that timestamp: none of them forgets a younger deletion. */
  #latestForgotten({ wallMs }: Now): Hlc {
    const high = this.#store.highWater();
    const wall = hlcFromMs(wallMs);
    const kept = hlcFromMs(this.#config.tombstoneTtlMinMs);
    return (wall > high ? wall : high) - kept;
  }
}
