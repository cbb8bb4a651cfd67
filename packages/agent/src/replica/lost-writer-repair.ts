/**
 * Recovers data after a writer is lost for good.
 *
 *   dependency     a version that our rows rely on. A peer that reads old versions back from its rows leaves out rows that
 *                  later versions have overwritten, so its answer is right only together with those later versions
 *   unresolvable   the writer of a dependency is gone, so that version can never arrive. The rows that our copy lacks survive
 *                  only in other members' copies
 *   complete       a member that lacks no dependency, and holds every version that is held here
 *   repair         merge all rows of a complete member, or else of every enlisted member, then drop the dependency
 *
 *   unresolvable ──► merge all rows of a peer ──► is it complete? ──yes──► drop the dependency
 *                         ▲                              │ no
 *                         └── next peer ◄── some left ───┴── none left ──► mark the gaps as held, drop the dependency
 *
 * A peer's rows count only if it knew of the loss when they were read. From then on it accepts versions of the lost
 * origin only in answers to its own requests, so no row turns up later that we have missed. If no member is complete,
 * the first one starts, and the others then find it complete.
 */
import {
  asAppError,
  type Heads,
  heldVersions,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  Ranges,
} from "@patina/base";
import { isSameCursor, NO_CURSOR, type SnapshotPiece } from "@patina/gossip";
import {
  areAllMerged,
  type RepairProgress,
  holdsAllOf,
  isSame,
  isCompleteCopy,
  startRepair,
  noteMerged,
  canResolve,
  versionsToMark,
} from "./repair-progress.js";
import type { AgentConfig } from "../config.js";
import type { EarlyChanges } from "./early-changes.js";
import type { StorePort } from "../ports.js";
import { event, type ReplicaEffect, storeEvents } from "./replica-effect.js";

interface Reading {
  readonly peer: NodeId;
  /** The peer is read because it may be complete. Otherwise it is read as one of all members. */
  readonly mustBeComplete: boolean;
  /** The cursor of the requested piece. */
  after: Uint8Array;
  untilMs: number;
  /** How often this piece was requested again. */
  retries: number;
  /** The versions that the peer held when its first piece was read. Undefined before. */
  held: Holdings | undefined;
  isComplete: boolean;
}

/** The pause after a repair is this many times as long as the repair. */
const PAUSE_FACTOR = 9;
/** A piece that takes longer has waited for a cut network or a stalled peer, which is no work. */
const PIECE_MS_MAX = 100;

export class LostWriterRepair {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #early: EarlyChanges;
  /** Peers whose last `sum` had a digest, so that they lack no dependency. */
  readonly #comparable = new Set<NodeId>();
  #progress: RepairProgress | undefined;
  #reading: Reading | undefined;
  #unresolvableSinceMs: number | undefined;
  #nextMs = -Infinity;
  /** How long the pieces since the last pause took. Waiting for a silent peer costs nothing. */
  #readMs = 0;
  /** When the pauses for all reading so far would be over. */
  #restedMs = -Infinity;
  /** Number of failed readings. It makes the next one choose another peer. */
  #failures = 0;
  #peers: readonly NodeId[] = [];

  constructor(store: StorePort, config: AgentConfig, early: EarlyChanges) {
    this.#store = store;
    this.#config = config;
    this.#early = early;
  }

  get isUnderWay(): boolean {
    return this.#reading !== undefined;
  }

  /**
   * During a repair, single versions are requested only from complete peers. The rows of others may have the same gaps
   * as ours.
   */
  mayRequestFrom(peer: NodeId): boolean {
    return this.#reading === undefined || this.#comparable.has(peer);
  }

  noteComparable(peer: NodeId, isComparable: boolean): void {
    if (!isComparable) return void this.#comparable.delete(peer);
    if (!this.#comparable.has(peer)) this.#progress?.incomplete.delete(peer); // The peer has become complete.
    this.#comparable.add(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#comparable.delete(peer);
    if (this.#reading?.peer === peer) this.#reading = undefined;
  }

  /** The changes just applied may depend on the lost versions. Rows merged before do not make up for that. */
  onRepaired(dependencies: Heads, now: Now): void {
    if (this.#progress === undefined) return;
    const holdings = this.#store.holdings();
    const isMissing = (origin: OriginId): boolean =>
      !holdsUpTo(holdings.get(origin) ?? NO_HOLDING, dependencies.get(origin) ?? 0);
    if ([...this.#progress.lostOrigins].some(isMissing)) this.abandon(now);
  }

  /** Discards everything merged so far. */
  abandon(now: Now): void {
    this.#progress = undefined;
    this.#reading = undefined;
    this.#pause(now);
  }

  /**
   * Reading rows takes about a tenth of the time in the long run, since a repair reads all of a peer. One longest pause may be
   * owed, because a loss often needs a second repair, and no checkpoint is taken until then.
   */
  #pause(now: Now): void {
    const { lostWriterRepairPauseMinMs: minMs, lostWriterRepairEveryMs: maxMs } = this.#config;
    const owedMs = Math.min(2 * maxMs, Math.max(0, this.#restedMs - now.monotonicMs) + PAUSE_FACTOR * this.#readMs);
    this.#restedMs = now.monotonicMs + owedMs;
    this.#nextMs = now.monotonicMs + Math.max(minMs, owedMs - maxMs);
    this.#readMs = 0;
  }

  /** Requests the next piece, if there are unresolvable dependencies. Called once per round of anti-entropy. */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#peers = peers;
    const unresolvable = this.#store.unresolvable.list();
    if (unresolvable.length === 0) {
      if (this.#progress !== undefined) this.abandon(now);
      this.#unresolvableSinceMs = undefined;
      return [];
    }
    this.#unresolvableSinceMs ??= now.monotonicMs;
    if (this.#progress !== undefined && !isSame(this.#progress.roster, this.#store.members.roster())) this.abandon(now);
    if (this.#reading !== undefined) return this.#waitFor(this.#reading, now);
    if (now.monotonicMs < this.#nextMs) return [];
    // Continues the current repair if it covers all these origins.
    if (!unresolvable.every((origin) => this.#progress && canResolve(this.#progress, origin)))
      this.#progress = startRepair(unresolvable, this.#store);
    const progress = this.#progress;
    if (progress === undefined) return [];
    // The last enlisted member has no other rows to merge.
    return areAllMerged(progress, originNode(this.#store.origin))
      ? this.#resolve(progress, now)
      : this.#readNext(progress, now);
  }

  #waitFor(reading: Reading, now: Now): ReplicaEffect[] {
    if (reading.untilMs > now.monotonicMs) return [];
    return reading.retries++ < this.#config.lostWriterRepairRetriesMax
      ? [this.#requestPiece(reading, now)]
      : this.#giveUp(now);
  }

  onPiece(from: NodeId, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const [reading, progress] = [this.#reading, this.#progress];
    if (reading?.peer !== from || progress === undefined || !isSameCursor(piece.after, reading.after)) return [];
    if (!isSame(progress.roster, this.#store.members.roster())) this.abandon(now);
    if (this.#progress === undefined) return [];
    if (reading.held === undefined) {
      const isComplete = isCompleteCopy(progress, piece, this.#store);
      if (isComplete === false && reading.mustBeComplete) progress.incomplete.add(from);
      if (isComplete === undefined || (reading.mustBeComplete && !isComplete)) return this.#giveUp(now);
      Object.assign(reading, { held: piece.holdings, isComplete });
    }
    const requestedMs = reading.untilMs - this.#config.gossip.wantTimeoutMs;
    this.#readMs += Math.min(PIECE_MS_MAX, now.monotonicMs - requestedMs);
    try {
      return this.#merge(reading, progress, piece, now);
    } catch (thrown) {
      return storeEvents(asAppError(thrown, "store-failed")); // The request times out and is repeated.
    }
  }

  /**
   * Rows stamped too far ahead, and rows that cannot be applied, arrive again as versions, but not those of a lost
   * origin.
   */
  #merge(reading: Reading, progress: RepairProgress, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const latest = this.#early.latestAccepted(now, this.#store.highWater());
    const due = piece.changes.filter(({ hlc }) => hlc <= latest);
    const { rows, quarantined, conflicts } = this.#store.join(due, piece.dependencies);
    const effects = conflicts.map(event);
    if (rows.length > 0) effects.push(event({ kind: "changed", source: "remote", rows }));
    const unmerged = [...piece.changes.filter(({ hlc }) => hlc > latest), ...quarantined.map(({ change }) => change)];
    for (const { origin } of unmerged) progress.unmerged.add(origin);
    const isIncomplete = this.#store.unresolvable.list().some((origin) => progress.unmerged.has(origin));
    if (isIncomplete) return [...effects, ...this.#giveUp(now)];
    Object.assign(reading, { after: piece.next, retries: 0 });
    return [
      ...effects,
      ...(piece.next.length > 0 ? [this.#requestPiece(reading, now)] : this.#finish(reading, progress, now)),
    ];
  }

  #readNext(progress: RepairProgress, now: Now): ReplicaEffect[] {
    const next = this.#pick(progress, now.monotonicMs - (this.#unresolvableSinceMs ?? now.monotonicMs));
    if (next === undefined) return [];
    this.#reading = { ...next, after: NO_CURSOR, untilMs: 0, retries: 0, held: undefined, isComplete: false };
    return [this.#requestPiece(this.#reading, now)];
  }

  /**
   * Chooses a complete peer if one is known. Otherwise all enlisted members have to be read, which needs all of them to
   * be reachable. Then members start one after the other, so that later ones can find an earlier one complete. While
   * some members are away, and in a large cluster, where they are never all reachable at once, the first rows of the
   * reachable ones are checked: a member with a change in quarantine has no digest, but may still be complete.
   */
  #pick(
    { roster, merged, incomplete }: RepairProgress,
    waitedMs: number,
  ): Pick<Reading, "peer" | "mustBeComplete"> | undefined {
    const self = originNode(this.#store.origin);
    const rank = this.#peers.filter((peer) => peer < self).length;
    const turn = rank + this.#failures;
    const candidates = this.#peers
      .filter((peer) => !merged.has(peer) && !this.#store.members.isNodeEvicted(peer))
      .sort();
    const untried = candidates.filter((peer) => !incomplete.has(peer));
    const complete = untried.filter((peer) => this.#comparable.has(peer));
    const areAllReachable = roster.every((node) => node === self || merged.has(node) || candidates.includes(node));
    const chosen = complete[turn % complete.length] ?? (areAllReachable ? undefined : untried[turn % untried.length]);
    if (chosen !== undefined) return { peer: chosen, mustBeComplete: true };
    const isLarge = roster.length > this.#config.gossip.directMembersMax;
    if ((!areAllReachable && !isLarge) || waitedMs < rank * this.#config.lostWriterRepairEveryMs) return undefined;
    const left = candidates.filter((peer) => roster.includes(peer));
    const peer = left[turn % left.length];
    return peer === undefined ? undefined : { peer, mustBeComplete: false };
  }

  #finish({ peer, held = new Map(), isComplete }: Reading, progress: RepairProgress, now: Now): ReplicaEffect[] {
    noteMerged(progress, peer, held);
    if (isComplete && holdsAllOf(this.#resolvableBy(progress), held, this.#store))
      return this.#resolve(progress, now, held);
    if (areAllMerged(progress, originNode(this.#store.origin))) return this.#resolve(progress, now);
    this.#reading = undefined;
    return this.#readNext(progress, now);
  }

  /**
   * Drops the dependencies. `completeHoldings` is what a complete member held. It then counts alone, because versions
   * that incomplete members reported may be missing from its rows.
   */
  #resolve(progress: RepairProgress, now: Now, completeHoldings?: Holdings): ReplicaEffect[] {
    const origins = this.#resolvableBy(progress);
    const heldByPeers = (origin: OriginId): Ranges =>
      (completeHoldings === undefined
        ? progress.heldByMerged.get(origin)
        : heldVersions(completeHoldings.get(origin) ?? NO_HOLDING)) ?? Ranges.empty;
    const settled = origins.map((origin) => ({
      origin,
      versions: versionsToMark(origin, heldByPeers(origin), this.#store),
    }));
    try {
      this.#store.unresolvable.settle(settled);
    } catch (thrown) {
      // If all members were merged, the next round tries again. A complete member is read anew.
      if (completeHoldings === undefined) this.#reading = undefined;
      else this.abandon(now);
      return storeEvents(asAppError(thrown, "store-failed"));
    }
    this.abandon(now);
    return [event({ kind: "restituted", origins, from: completeHoldings === undefined ? "all" : "one" })];
  }

  #resolvableBy(progress: RepairProgress): OriginId[] {
    return this.#store.unresolvable.list().filter((origin) => canResolve(progress, origin));
  }

  #requestPiece(reading: Reading, now: Now): ReplicaEffect {
    reading.untilMs = now.monotonicMs + this.#config.gossip.wantTimeoutMs;
    return { kind: "frame", to: reading.peer, frame: { kind: "snapshot-want", after: reading.after } };
  }

  /**
   * Ends this reading without a result. The same or another peer is read later, and missing versions are requested as
   * usual until then.
   */
  #giveUp(now: Now): ReplicaEffect[] {
    this.#reading = undefined;
    this.#failures++;
    this.#pause(now);
    return [];
  }
}
