/**
 * One member's copy of the cluster's data: local writes go out, remote changes come in. It applies the decisions of
 * `gossip` to the store. The agent knows which members are reachable and how frames travel.
 *
 *   write ──► store ──► spread (to the others, at once)
 *   frames ─► remote changes (in order) ──► store
 *   rounds ─► reconciliation (what differs, and which peer has it)
 */
import { asAppError, type NodeId, type Now, originNode, Ranges, type Rng } from "@patina/base";
import { type Frame, Inbox, LINKS_MAX, type OriginRanges, type UnknownFrame } from "@patina/gossip";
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
import { orStoreEvents, type ReplicaEffect, storeEvents } from "./replica-effect.js";
import { RemoteChanges } from "./remote-changes.js";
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
  readonly #bootstrap: Bootstrap;
  readonly #baseline: Baseline;
  readonly #diskCheck: StaleDiskCheck;
  readonly #writes: LocalWrites;
  readonly #memberWrites: MemberWrites;
  readonly #remote: RemoteChanges;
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
    const early = new EarlyChanges(config);
    this.#bootstrap = new Bootstrap(store, config, early, rng.fork());
    const lostWriterRepair = new LostWriterRepair(store, config, early);
    const parts = {
      store,
      config,
      inbox: this.#inbox,
      eviction: this.#eviction,
      early,
      diskCheck: this.#diskCheck,
      baseline: this.#baseline,
      bootstrap: this.#bootstrap,
      lostWriterRepair,
    };
    this.#reconciliation = new Reconciliation({ ...parts, tombstoneGc: this.#tombstoneGc, rng });
    this.#remote = new RemoteChanges({ ...parts, spread: this.#spread, reconciliation: this.#reconciliation });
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
        return this.#remote.onSliceDue(now);
      case "due":
        return this.#remote.onEarlyDue(now);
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
        return this.#remote.onChanges(from, frame.changes, now);
      case "relay":
        return [...this.#spread.relay(frame), ...this.#remote.onChanges(from, frame.changes, now)];
      case "heads":
        return this.#spread.onHeads(from, frame.heads, now);
      case "empty":
        return this.#remote.onEmpty(from, frame.empties, now);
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
        return this.#reconciliation.hasLost(frame.dependencies)
          ? [...effects, ...this.#remote.recordDependencies(now)]
          : effects;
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
          return this.#tombstoneGc.isTooOldFor(from, frame, now) ? [this.#remote.abandon(END_REASONS.forgotten)] : [];
        });
      case "snapshot-want":
        this.#reconciliation.dropEnded(now);
        if (this.#isSilent(now)) return [];
        return orStoreEvents(() => [...this.#tombstoneGc.horizonFrames(from), ...this.#bootstrap.answer(from, frame)]);
      case "snapshot":
        return this.#remote.onSnapshot(from, frame, now);
      case "unknown":
        return [];
    }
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

  #onPullDue(now: Now): ReplicaEffect[] {
    const { asks, effects } = this.#spread.onPullDue(now);
    const [, timeoutMs] = this.#config.gossip.pullAfterMs;
    const wants = asks.flatMap(({ from, gaps }) => this.#reconciliation.want(from, gaps, now, timeoutMs));
    return [...wants, ...effects];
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
