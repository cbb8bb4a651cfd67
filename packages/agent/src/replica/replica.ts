/**
 * One member's copy of the cluster's data: local writes go out, remote changes come in. It applies the decisions of
 * `gossip` to the store. The agent knows which members are reachable and how frames travel.
 *
 *   write ──► store ──► spread (to the others, at once)
 *   frames ─► inbox (in order) ──► store
 *   rounds ─► reconciliation (what differs, and which peer has it)
 */
import {
  asAppError,
  type Change,
  changeBytes,
  type EmptyVersions,
  holds,
  type NodeId,
  type Now,
  originNode,
  Ranges,
  type Rng,
} from "@patina/base";
import {
  type Frame,
  Inbox,
  LINKS_MAX,
  type OriginRanges,
  type SliceScope,
  type SnapshotPiece,
  type UnknownFrame,
} from "@patina/gossip";
import { Baseline } from "./baseline.js";
import { Bootstrap } from "./bootstrap.js";
import { TombstoneGc } from "./tombstone-gc.js";
import type { AgentConfig } from "../config.js";
import { Eviction, type LastHeard } from "./eviction.js";
import { END_REASONS } from "./end-reasons.js";
import { EarlyChanges } from "./early-changes.js";
import type { StorePort } from "../ports.js";
import type { AgentTimer, Ticketed } from "../protocol.js";
import { LocalWrites } from "./local-writes.js";
import { StaleDiskCheck } from "./stale-disk-check.js";
import { MemberWrites } from "./member-writes.js";
import { Reconciliation } from "./reconciliation.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import { event, orStoreEvents, type ReplicaEffect, storeEvents } from "./replica-effect.js";
import { Spread } from "./spread.js";
import { WantAnswerer } from "./want-answerer.js";

export type ReplicaTimer = Extract<AgentTimer, { kind: "flush" | "heads" | "pull" | "apply" | "due" | "sync" }>;

/** What is known about the other members at the start. */
interface KnownPeers {
  /** How long members had been down when this node last ran. */
  readonly downAtLastStopMs?: ReadonlyMap<NodeId, number>;
  /** The members that the configuration names. */
  readonly seeds?: readonly string[];
}

export class Replica {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #inbox: Inbox;
  readonly #spread: Spread;
  readonly #reconciliation: Reconciliation;
  readonly #wantAnswerer: WantAnswerer;
  readonly #tombstoneGc: TombstoneGc;
  readonly #eviction: Eviction;
  readonly #early: EarlyChanges;
  readonly #bootstrap: Bootstrap;
  readonly #lostWriterRepair: LostWriterRepair;
  readonly #baseline: Baseline;
  readonly #diskCheck: StaleDiskCheck;
  readonly #writes: LocalWrites;
  readonly #memberWrites: MemberWrites;
  #isApplyScheduled = false;
  #syncedMs = -Infinity;
  #silentUntilMs = -Infinity;

  constructor(
    store: StorePort,
    config: AgentConfig,
    rng: Rng,
    { downAtLastStopMs = new Map<NodeId, number>(), seeds = [] }: KnownPeers = {},
  ) {
    this.#store = store;
    this.#baseline = new Baseline(store);
    this.#diskCheck = new StaleDiskCheck(store, config, seeds.length > 0 || downAtLastStopMs.size > 0);
    this.#config = config;
    this.#inbox = new Inbox(config.gossip);
    this.#spread = new Spread(store, config);
    this.#writes = new LocalWrites(store, this.#diskCheck, this.#spread);
    this.#tombstoneGc = new TombstoneGc(store, config, this.#baseline, seeds);
    this.#wantAnswerer = new WantAnswerer(store, config, this.#tombstoneGc);
    this.#eviction = new Eviction(store, config, downAtLastStopMs);
    this.#memberWrites = new MemberWrites(store, this.#writes, this.#diskCheck, this.#eviction);
    this.#early = new EarlyChanges(config);
    this.#bootstrap = new Bootstrap(store, config, this.#early, rng.fork());
    this.#lostWriterRepair = new LostWriterRepair(store, config, this.#early);
    this.#reconciliation = new Reconciliation({
      store,
      config,
      inbox: this.#inbox,
      tombstoneGc: this.#tombstoneGc,
      eviction: this.#eviction,
      early: this.#early,
      diskCheck: this.#diskCheck,
      baseline: this.#baseline,
      bootstrap: this.#bootstrap,
      lostWriterRepair: this.#lostWriterRepair,
      rng,
    });
  }

  get parkedBytes(): number {
    return this.#inbox.parkedBytes;
  }

  /** Number of rounds since the start that found deletions which every member has. */
  get stableRounds(): number {
    return this.#tombstoneGc.rounds;
  }

  enlisted(): NodeId[] {
    return this.#store.members.roster();
  }

  /** Writes are accepted although no peer has confirmed that this database is the latest of its node. */
  get isUnconfirmed(): boolean {
    return this.#diskCheck.isUnconfirmed;
  }

  goneForMs(node: NodeId, now: Now): number | undefined {
    return this.#eviction.goneForMs(node, now);
  }

  /** On in a cluster that sends changes through relays. These may lose some, so the newest versions are announced as well. */
  set announcesHeads(isOn: boolean) {
    this.#spread.announcesHeads = isOn;
  }

  noteOwnSeed(seed: string): void {
    this.#tombstoneGc.noteOwnSeed(seed);
  }

  /** Enlists this member if necessary, and schedules the first round. */
  start(now: Now): ReplicaEffect[] {
    if (this.#store.deletions.isFromCheckpoint)
      this.#silentUntilMs = now.monotonicMs + this.#config.silentAfterCheckpointMs;
    return [this.#reconciliation.wakeForRound(), ...this.#writes.writeOwn(this.#store.members.enlistment(), now)];
  }

  /** Evicts enlisted nodes that have been down for too long, if `isGone` agrees. */
  evictGone(up: LastHeard, self: NodeId, isGone: (node: NodeId) => boolean, now: Now): ReplicaEffect[] {
    return this.#memberWrites.evict(this.#eviction.overdue(up, self, now).filter(isGone), now);
  }

  /** Whether the check for a stale disk is unfinished, or writes still wait for it. */
  get isDeferringWrites(): boolean {
    return this.#diskCheck.isPending;
  }

  releaseWrites(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    return this.#writes.release(members, now);
  }

  write(writes: readonly Ticketed[], now: Now): ReplicaEffect[] {
    return this.#writes.write(writes, now);
  }

  /** `servers` are the peers for anti-entropy. */
  onWake(timer: ReplicaTimer, servers: readonly NodeId[], now: Now): ReplicaEffect[] {
    switch (timer.kind) {
      case "flush":
        return this.#spread.onFlush();
      case "heads":
        return this.#spread.onHeadsDue();
      case "pull":
        return this.#onPullDue(now);
      case "apply":
        this.#isApplyScheduled = false;
        return this.#applyReady(now);
      case "due":
        this.#early.onDue();
        return this.#applyReady(now);
      case "sync":
        return [
          ...this.#syncToDisk(now),
          ...this.#memberWrites.enlistAgain(now),
          ...this.#reconciliation.onRoundDue(servers, now),
        ];
    }
  }

  /** A peer became reachable: compares with it, and sends the hash of its latest version here, which reveals an old disk. */
  greet(peer: NodeId, now: Now): ReplicaEffect[] {
    const links = [...this.#store.holdings().keys()].flatMap((origin) => {
      const link = originNode(origin) === peer ? this.#store.chains.latest(origin) : undefined;
      return link === undefined ? [] : [{ origin, ...link }];
    });
    // Buffered versions that follow a gap may have been lost with the peer's disk, and will then be issued again.
    this.#inbox.drop(
      (origin) => originNode(origin) === peer,
      () => Ranges.empty,
    );
    const chains = { kind: "frame", to: peer, frame: { kind: "links", links: links.slice(-LINKS_MAX) } } as const;
    return [...(links.length === 0 ? [] : [chains]), ...this.compareWith(peer, now)];
  }

  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    return this.#reconciliation.compareWith(peer, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reconciliation.forgetPeer(peer);
    this.#bootstrap.forgetPeer(peer);
    this.#spread.forgetPeer(peer);
    this.#baseline.forgetPeer(peer);
    this.#diskCheck.forgetPeer(peer);
  }

  onFrame(
    from: NodeId,
    frame: Exclude<Frame, { kind: "hello" | "start" | "outlived" | "reach-want" | "reach" }> | UnknownFrame,
    now: Now,
  ): ReplicaEffect[] {
    switch (frame.kind) {
      case "changes":
        return this.#onChanges(from, frame.changes, now);
      case "relay":
        return [...this.#spread.relay(frame), ...this.#onChanges(from, frame.changes, now)];
      case "heads":
        return this.#spread.onHeads(from, frame.heads, now);
      case "empty":
        return this.#onEmpty(from, frame.empties, now);
      case "sum":
        return this.#reconciliation.onSum(from, frame, now);
      case "holdings":
        return [
          ...this.#reconciliation.onHoldings(from, frame, now),
          ...this.#memberWrites.repeatEviction(from, frame.holdings, now),
        ];
      case "want":
        return this.#wantAnswerer.answer(from, this.#answerable(frame.wants, now));
      case "repairing": {
        const effects = this.#reconciliation.onRepairing(from, frame.dependencies, now);
        // Without changes, this only records the dependencies that the peer reported.
        return this.#reconciliation.hasLost(frame.dependencies) ? [...effects, ...this.#apply([], [], now)] : effects;
      }
      case "repaired":
        return this.#reconciliation.onRepaired(from, frame, now);
      case "links":
        return orStoreEvents(() => this.#diskCheck.onLinks(frame.links, now));
      case "horizon":
        this.#tombstoneGc.noteHorizon(from, frame);
        return [];
      case "forgotten":
        if (this.#store.members.isNodeEvicted(from)) return [];
        if (this.#baseline.isFilling && !this.#tombstoneGc.reportsHorizon(from)) this.#bootstrap.distrust(from);
        return orStoreEvents(() => {
          return this.#tombstoneGc.isTooOldFor(from, frame, now) ? [this.#abandon(END_REASONS.forgotten)] : [];
        });
      case "snapshot-want":
        this.#reconciliation.dropEnded(now);
        if (this.#isSilent(now)) return [];
        return orStoreEvents(() => [...this.#tombstoneGc.horizonFrames(from), ...this.#bootstrap.answer(from, frame)]);
      case "snapshot":
        return this.#onSnapshot(from, frame, now);
      case "unknown":
        return [];
    }
  }

  /** A copy that is still being filled ignores changes of a peer that has not reported its versions yet, and fetches them later. */
  #onChanges(from: NodeId, changes: readonly Change[], now: Now): ReplicaEffect[] {
    return orStoreEvents(() => (this.#baseline.tryInclude(from) ? this.#takeChanges(from, changes, now) : []));
  }

  #takeChanges(from: NodeId, changes: readonly Change[], now: Now): ReplicaEffect[] {
    const holdings = this.#store.holdings();
    for (const change of changes) {
      if (change.origin === this.#store.origin) continue; // They were written here. `links` detect a database that lacks some.
      if (this.#eviction.isRefused(from, change.origin)) continue;
      if (!this.#reconciliation.isAccepted(change, now) || !this.#bootstrap.isTrusted(from, change)) continue;
      if (!holds(holdings.get(change.origin), change.version)) this.#inbox.offer(change, holdings);
    }
    // Origins that wait for nothing yet are served at once, even if others have a backlog.
    const applied = this.#applyReady(now, this.#isApplyScheduled ? "fresh" : "all");
    return [...applied, ...this.#reconciliation.want(from, this.#inbox.knownGaps(this.#store.holdings()), now)];
  }

  /** The rows just applied can contain this database's eviction, or a newer database of this node. */
  #checkEvicted(): ReplicaEffect[] {
    return this.#store.members.isSelfEvicted ? [this.#abandon(END_REASONS.evicted)] : this.#diskCheck.checkReplaced();
  }

  /** Ends this database. The event's name also covers the other reasons. */
  #abandon(reason: string): ReplicaEffect {
    return event({ kind: "evicted", reason, known: this.#diskCheck.heldElsewhere });
  }

  /**
   * This copy comes from a checkpoint and may turn out to be too old. Until then, rows that others have deleted must
   * not spread from it.
   */
  #isSilent({ monotonicMs }: Now): boolean {
    return monotonicMs < this.#silentUntilMs && this.#store.deletions.isFromCheckpoint;
  }

  #answerable(wants: readonly OriginRanges[], now: Now): readonly OriginRanges[] {
    return this.#isSilent(now) ? wants.filter(({ origin }) => origin === this.#store.origin) : wants;
  }

  #onSnapshot(from: NodeId, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const found = this.#diskCheck.onOwnVersion(piece.dependencies.get(this.#store.origin) ?? 0, now);
    if (found.length > 0) return found; // The piece is requested again.
    this.#diskCheck.onAnswered(from, now);
    return orStoreEvents(() => (this.#baseline.tryInclude(from) ? this.#takePiece(from, piece, now) : []));
  }

  /** After the last piece, applies the changes that arrived meanwhile, and compares with the peer. */
  #takePiece(from: NodeId, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    // This database wrote its own versions, so it need not wait for them.
    const dependencies = new Map([...piece.dependencies].filter(([origin]) => origin !== this.#store.origin));
    const others = { ...piece, dependencies };
    const pieces = [
      ...this.#bootstrap.onPiece(from, others, now),
      ...this.#lostWriterRepair.onPiece(from, others, now),
    ];
    const effects = [...pieces, ...this.#checkEvicted()];
    if (!effects.some((it) => it.kind === "event" && it.event.kind === "bootstrap")) return effects;
    return [...effects, ...this.#applyReady(now), ...this.compareWith(from, now)];
  }

  #onPullDue(now: Now): ReplicaEffect[] {
    const { asks, effects } = this.#spread.onPullDue(now);
    const [, timeoutMs] = this.#config.gossip.pullAfterMs;
    const wants = asks.flatMap(({ from, gaps }) => this.#reconciliation.want(from, gaps, now, timeoutMs));
    return [...wants, ...effects];
  }

  #onEmpty(from: NodeId, empties: readonly OriginRanges[], now: Now): ReplicaEffect[] {
    const holdings = this.#store.holdings();
    for (const empty of empties) {
      const isOwn = empty.origin === this.#store.origin; // Only this node writes these versions.
      if (isOwn || this.#eviction.isRefused(from, empty.origin)) continue;
      const versions = this.#reconciliation.acceptedVersions(empty.origin, empty.versions, now);
      if (!versions.isEmpty) this.#inbox.offerEmpty({ origin: empty.origin, versions }, holdings);
    }
    return this.#applyReady(now);
  }

  /** Applies the next changes, one slice at a time, so that a backlog never blocks the thread for long. */
  #applyReady(now: Now, served: SliceScope = "all"): ReplicaEffect[] {
    const maxHlc = this.#early.latestAccepted(now, this.#store.highWater());
    const { applyBytesMax } = this.#config;
    const { arrivals, more, early } = this.#inbox.takeReady(this.#store.holdings(), applyBytesMax, maxHlc, served);
    const effects: ReplicaEffect[] = [];
    const changes = arrivals.flatMap((it) => (it.kind === "change" ? [it.change] : []));
    const empties = arrivals.flatMap((it) => (it.kind === "empty" ? [it.empty] : []));
    if (arrivals.length > 0) effects.push(...this.#apply(changes, empties, now));
    // After a full slice, other work gets a turn of the event loop before the next one.
    const isFull = changes.reduce((sum, change) => sum + changeBytes(change), 0) >= applyBytesMax;
    if ((more || isFull) && !this.#isApplyScheduled) {
      this.#isApplyScheduled = true;
      effects.push({ kind: "wake", afterMs: 0, timer: { kind: "apply" } });
    }
    // A slice of fresh origins says nothing about the others that wait for the clock.
    return served === "fresh" ? effects : [...effects, ...this.#early.await(early, now)];
  }

  #apply(changes: readonly Change[], empties: readonly EmptyVersions[], now: Now): ReplicaEffect[] {
    try {
      const { newDependencies } = this.#reconciliation;
      const { rows, quarantined, forked, conflicts } = this.#store.apply(changes, empties, newDependencies);
      this.#lostWriterRepair.onRepaired(newDependencies, now);
      this.#reconciliation.clearNewDependencies();
      return [
        ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
        ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
        ...conflicts.map(event),
        ...this.#spread.applied(changes),
        ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
        ...this.#checkEvicted(),
      ];
    } catch (thrown) {
      return storeEvents(asAppError(thrown, "store-failed")); // The changes were not applied, so a later round fetches them again.
    }
  }

  /**
   * Syncs applied changes to disk from time to time, so that other members may rely on them. Then lets the store forget
   * tombstones.
   */
  #syncToDisk(now: Now): ReplicaEffect[] {
    try {
      if (!this.#store.isDurable && now.monotonicMs - this.#syncedMs >= this.#config.syncEveryMs) {
        this.#store.makeDurable();
        this.#syncedMs = now.monotonicMs;
      }
      this.#baseline.dropIfHeld();
      if (this.#store.isDurable && this.#store.isComplete) this.#tombstoneGc.noteDurable();
      this.#tombstoneGc.run(now);
      return [];
    } catch (thrown) {
      return storeEvents(asAppError(thrown, "store-failed"));
    }
  }
}
