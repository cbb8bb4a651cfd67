/**
 * Anti-entropy with one peer: compares versions, requests what is missing here, and answers the peer's requests from
 * our rows. This alone makes the cluster converge.
 */
import {
  type Heads,
  type Holdings,
  holdingsHash,
  holdingsWithin,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  Ranges,
  type Rng,
  VERSION_MAX,
} from "@patina/base";
import {
  AntiEntropy,
  canHelp,
  type Frame,
  type Inbox,
  needFrom,
  NOT_COMPARABLE,
  type OriginRanges,
} from "@patina/gossip";
import { CatchUp } from "./catch-up.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import type { AgentConfig } from "../config.js";
import type { EarlyChanges } from "./early-changes.js";
import type { Waiting } from "../joining.js";
import type { StorePort } from "../ports.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import { missingDependencies } from "./held.js";
import type { MergePlanner } from "./merge-planner.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export interface ReconciliationParts {
  readonly store: StorePort;
  readonly config: AgentConfig;
  readonly inbox: Inbox;
  readonly tombstoneGc: TombstoneGc;
  readonly early: EarlyChanges;
  readonly diskCheck: StaleDiskCheck;
  readonly planner: MergePlanner;
  readonly joining: Waiting;
  readonly rng: Rng;
}

export class Reconciliation {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #inbox: Inbox;
  readonly #tombstoneGc: TombstoneGc;
  readonly #early: EarlyChanges;
  readonly #diskCheck: StaleDiskCheck;
  readonly #planner: MergePlanner;
  readonly #antiEntropy: AntiEntropy;
  readonly #catchUp: CatchUp;
  /** Dependencies of the changes being received, until the store has recorded them. */
  #newDependencies = new Map<OriginId, number>();
  /** Peers that held the same versions at the last comparison. */
  readonly #equal = new Set<NodeId>();
  /** Whether a peer had the same rows at the last comparison of the same versions. */
  readonly #haveAgreed = new Map<NodeId, boolean>();
  /** The versions last reported to each peer as being on disk. */
  readonly #reportedDurable = new Map<NodeId, Holdings>();
  /** Hash of our versions when a peer was last asked for everything it can give. */
  #hashAtRequest = "";

  constructor({ store, config, inbox, tombstoneGc, early, diskCheck, planner, joining, rng }: ReconciliationParts) {
    this.#diskCheck = diskCheck;
    this.#planner = planner;
    this.#store = store;
    this.#config = config;
    this.#inbox = inbox;
    this.#tombstoneGc = tombstoneGc;
    this.#early = early;
    this.#antiEntropy = new AntiEntropy(config.gossip, rng);
    this.#catchUp = new CatchUp(store, joining);
  }

  wakeForRound(): ReplicaEffect {
    return { kind: "wake", afterMs: this.#antiEntropy.nextRoundAfterMs(), timer: { kind: "sync" } };
  }

  /** Starts a round with one of these peers, unless one is in progress. */
  onRoundDue(servers: readonly NodeId[], now: Now): ReplicaEffect[] {
    const peer = this.#antiEntropy.pickPeer(servers, now);
    return [this.wakeForRound(), ...(peer === undefined ? [] : [this.#sum(peer, false), ...this.#reportDurable(peer)])];
  }

  /**
   * Reports the versions on disk to a peer, once per disk sync. In a busy cluster two members never hold the same
   * versions, and a `sum` with unequal hashes tells nothing about the disk.
   */
  #reportDurable(to: NodeId): ReplicaEffect[] {
    const { durableHoldings } = this.#tombstoneGc;
    if (durableHoldings === undefined || this.#equal.has(to) || this.#reportedDurable.get(to) === durableHoldings)
      return [];
    this.#reportedDurable.set(to, durableHoldings);
    const holdings = holdingsWithin(durableHoldings, this.#config.gossip.spansMax);
    return [{ kind: "frame", to, frame: { kind: "holdings", holdings, isReply: true, isDurable: true } }];
  }

  /** Compares with a peer at once: it became reachable, or its queue has emptied. */
  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    this.#antiEntropy.begin(peer, now);
    return [this.#sum(peer, false)];
  }

  forgetPeer(peer: NodeId): void {
    this.#antiEntropy.forgetPeer(peer);
    this.#reportedDurable.delete(peer);
    this.#equal.delete(peer);
  }

  /** For the store to record with the next changes. */
  get newDependencies(): Heads {
    return this.#newDependencies;
  }

  clearNewDependencies(): void {
    this.#newDependencies = new Map();
  }

  onSum(from: NodeId, theirs: Extract<Frame, { kind: "sum" }>, now: Now): ReplicaEffect[] {
    const holdings = this.#store.holdings();
    this.#planner.noteComparable(from, theirs.digest !== NOT_COMPARABLE);
    if (holdingsHash(holdings) !== theirs.holdingsHash) {
      this.#equal.delete(from);
      if (!theirs.isReply) return [this.#sendHoldings(from, false)];
      this.#antiEntropy.onAnswer(from, now);
      return []; // One of us has applied more versions meanwhile. The next round compares again.
    }
    this.#antiEntropy.onAnswer(from, now);
    this.#equal.add(from);
    if (theirs.isDurable) this.#tombstoneGc.noteHeld(from, holdings);
    const effects = [...this.#synced(from, now), ...this.#remind(from)];
    this.#diskCheck.onHoldings(from, holdings, false, now);
    const ours = this.#store.comparableDigest();
    if (ours !== undefined && theirs.digest !== NOT_COMPARABLE)
      effects.push(...this.#compareRows(from, ours, theirs.digest));
    return theirs.isReply ? effects : [...effects, this.#sum(from, true)];
  }

  /** For equal versions, which must give equal rows. */
  #compareRows(peer: NodeId, ours: string, theirs: string): ReplicaEffect[] {
    const before = this.#haveAgreed.get(peer);
    this.#haveAgreed.set(peer, ours === theirs);
    this.#planner.noteCompared(peer, ours === theirs);
    if (ours !== theirs) return [event({ kind: "divergence", peer, ours, theirs })];
    return before === true ? [] : [event({ kind: "agreed", peer, isAgain: before === false })];
  }

  onHoldings(
    from: NodeId,
    { holdings: theirs, isReply, isDurable }: Extract<Frame, { kind: "holdings" }>,
    now: Now,
  ): ReplicaEffect[] {
    this.#antiEntropy.onAnswer(from, now);
    if (isDurable) this.#tombstoneGc.noteHeld(from, theirs);
    const isBehind = canHelp(theirs, this.#store.holdings());
    const found = this.#diskCheck.onHoldings(from, theirs, isBehind, now);
    found.push(...this.#planner.onHoldings(from, theirs, now));
    const mine = this.#store.holdings();
    const wants = needFrom(mine, theirs, this.#config.gossip.wantVersionsMax, (origin) =>
      this.#excludedVersions(from, origin, now),
    );
    const asked = this.want(from, wants, now);
    if (asked.length > 0) this.#hashAtRequest = holdingsHash(mine);
    const effects = [...found, ...asked];
    if (!this.#planner.isCopying && this.#catchUp.onHoldings(from, theirs)) effects.push(...this.#synced(from, now));
    effects.push(...this.#remind(from));
    return !isReply && canHelp(mine, theirs) ? [...effects, this.#sendHoldings(from, true)] : effects;
  }

  #synced(peer: NodeId, now: Now): ReplicaEffect[] {
    if (this.#planner.isCopying) return [];
    this.#diskCheck.onSynced(peer, now);
    return [event({ kind: "synced", peer })];
  }

  /**
   * Tells a peer which of its own versions we still need. Either it sends them, or it learns that its disk was restored
   * from an old copy.
   */
  #remind(peer: NodeId): ReplicaEffect[] {
    const dependencies = new Map(
      missingDependencies(this.#store).filter(([origin, head]) => head !== VERSION_MAX && originNode(origin) === peer),
    );
    return dependencies.size === 0 ? [] : [{ kind: "frame", to: peer, frame: { kind: "repairing", dependencies } }];
  }

  /**
   * A peer announces the dependencies of its next changes. If all of them are versions of this node, it is a reminder:
   * the peer still needs those.
   */
  onRepairing(dependencies: Heads, now: Now): ReplicaEffect[] {
    const own = originNode(this.#store.origin);
    const isReminder = [...dependencies.keys()].every((origin) => originNode(origin) === own);
    if (!isReminder) this.#addDependencies(dependencies);
    return this.#diskCheck.onOwnVersion(dependencies.get(this.#store.origin) ?? 0, now);
  }

  #addDependencies(dependencies: Heads): void {
    for (const [origin, head] of dependencies) {
      if (origin !== this.#store.origin)
        this.#newDependencies.set(origin, Math.max(head, this.#newDependencies.get(origin) ?? 0));
    }
  }

  onRepaired(from: NodeId, { isComplete }: Extract<Frame, { kind: "repaired" }>, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onRepaired(from);
    this.#diskCheck.onAnswered(from, now);
    return isComplete || !this.#hasAdvanced() ? [] : this.compareWith(from, now);
  }

  /** Requests missing versions from a member, except those already on their way. */
  want(
    from: NodeId,
    gaps: readonly OriginRanges[],
    now: Now,
    timeoutMs = this.#config.gossip.wantTimeoutMs,
  ): ReplicaEffect[] {
    if (this.#planner.isCopying) return [];
    const { wantVersionsMax, spansMax } = this.#config.gossip;
    const wants: OriginRanges[] = [];
    let left = wantVersionsMax;
    for (const { origin, versions } of gaps) {
      if (origin === this.#store.origin) continue;
      const missing = versions
        .subtract(this.#excludedVersions(from, origin, now))
        .take(left)
        .takeSpans(spansMax);
      if (missing.isEmpty) continue;
      wants.push({ origin, versions: missing });
      left -= missing.size;
    }
    if (wants.length === 0) return [];
    this.#antiEntropy.noteRequested(from, wants, now, timeoutMs);
    return [{ kind: "frame", to: from, frame: { kind: "want", wants } }];
  }

  /** Whether the last request has brought anything new. If not, repeating it at once would loop. */
  #hasAdvanced(): boolean {
    return holdingsHash(this.#store.holdings()) !== this.#hashAtRequest;
  }

  /**
   * Versions not to request from this peer: buffered ones, requested ones, and all versions that would
   * have to wait for the clock. Requesting those would never close the gap. They may exceed the limit of one request,
   * so they are excluded before it applies.
   */
  #excludedVersions(from: NodeId, origin: OriginId, now: Now): Ranges {
    if (this.#early.has(origin)) return Ranges.of(1, VERSION_MAX);
    return this.#inbox.parkedVersions(origin).union(this.#antiEntropy.requested(origin, now, from));
  }

  #sendHoldings(to: NodeId, isReply: boolean): ReplicaEffect {
    const isDurable = this.#isDurableAndComplete();
    const holdings = holdingsWithin(this.#store.holdings(), this.#config.gossip.spansMax);
    return { kind: "frame", to, frame: { kind: "holdings", holdings, isReply, isDurable } };
  }

  /**
   * Whether everything held is on disk and no dependency is missing. Only then may others forget tombstones because of
   * it.
   */
  #isDurableAndComplete(): boolean {
    return this.#store.isDurable && this.#store.isComplete;
  }

  #sum(to: NodeId, isReply: boolean): ReplicaEffect {
    const frame = {
      kind: "sum",
      holdingsHash: holdingsHash(this.#store.holdings()),
      digest: this.#store.comparableDigest() ?? NOT_COMPARABLE,
      isReply,
      isDurable: this.#isDurableAndComplete(),
    } as const;
    return { kind: "frame", to, frame };
  }
}
