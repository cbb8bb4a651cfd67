/**
 * Applies what other members send: changes and empty versions in order and in slices, and pieces of snapshots. What it applies
 * can end this database.
 */
import { asAppError, type Change, changeBytes, type EmptyVersions, holds, type NodeId, type Now } from "@patina/base";
import type { Inbox, OriginRanges, SliceScope, SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import type { Baseline } from "./baseline.js";
import type { Bootstrap } from "./bootstrap.js";
import type { EarlyChanges } from "./early-changes.js";
import type { Eviction } from "./eviction.js";
import type { LostWriterRepair } from "./lost-writer-repair.js";
import type { Reconciliation } from "./reconciliation.js";
import type { Spread } from "./spread.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import { END_REASONS } from "./end-reasons.js";
import { event, orStoreEvents, type ReplicaEffect, storeEvents } from "./replica-effect.js";

/** The parts of the replica that applying needs. */
interface SharedParts {
  readonly store: StorePort;
  readonly config: AgentConfig;
  readonly inbox: Inbox;
  readonly spread: Spread;
  readonly reconciliation: Reconciliation;
  readonly eviction: Eviction;
  readonly early: EarlyChanges;
  readonly bootstrap: Bootstrap;
  readonly lostWriterRepair: LostWriterRepair;
  readonly baseline: Baseline;
  readonly diskCheck: StaleDiskCheck;
}

export class RemoteChanges {
  readonly #shared: SharedParts;
  #isApplyScheduled = false;

  constructor(shared: SharedParts) {
    this.#shared = shared;
  }

  onSliceDue(now: Now): ReplicaEffect[] {
    this.#isApplyScheduled = false;
    return this.#applyReady(now);
  }

  /** The clock has reached changes that were stamped ahead of it. */
  onEarlyDue(now: Now): ReplicaEffect[] {
    this.#shared.early.onDue();
    return this.#applyReady(now);
  }

  /** Stores the dependencies that peers have reported, without waiting for a change. */
  recordDependencies(now: Now): ReplicaEffect[] {
    return this.#apply([], [], now);
  }

  /** A copy that is still being filled ignores changes of a peer that has not reported its versions yet, and fetches them later. */
  onChanges(from: NodeId, changes: readonly Change[], now: Now): ReplicaEffect[] {
    return orStoreEvents(() => (this.#shared.baseline.tryInclude(from) ? this.#takeChanges(from, changes, now) : []));
  }

  #takeChanges(from: NodeId, changes: readonly Change[], now: Now): ReplicaEffect[] {
    const { store, inbox, reconciliation, eviction, bootstrap } = this.#shared;
    const holdings = store.holdings();
    for (const change of changes) {
      if (change.origin === store.origin) continue; // They were written here. `links` detect a database that lacks some.
      if (eviction.isRefused(from, change.origin)) continue;
      if (!reconciliation.isAccepted(change, now) || !bootstrap.isTrusted(from, change)) continue;
      if (!holds(holdings.get(change.origin), change.version)) inbox.offer(change, holdings);
    }
    // Origins that wait for nothing yet are served at once, even if others have a backlog.
    const applied = this.#applyReady(now, this.#isApplyScheduled ? "fresh" : "all");
    return [...applied, ...reconciliation.want(from, inbox.knownGaps(store.holdings()), now)];
  }

  /** The rows just applied can contain this database's eviction, or a newer database of this node. */
  #checkEvicted(): ReplicaEffect[] {
    const { store, diskCheck } = this.#shared;
    return store.members.isSelfEvicted ? [this.abandon(END_REASONS.evicted)] : diskCheck.checkReplaced();
  }

  /** Ends this database. The event's name also covers the other reasons. */
  abandon(reason: string): ReplicaEffect {
    return event({ kind: "evicted", reason, known: this.#shared.diskCheck.heldElsewhere });
  }

  onSnapshot(from: NodeId, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const { store, baseline, diskCheck } = this.#shared;
    const found = diskCheck.onOwnVersion(piece.dependencies.get(store.origin) ?? 0, now);
    if (found.length > 0) return found; // The piece is requested again.
    diskCheck.onAnswered(from, now);
    return orStoreEvents(() => (baseline.tryInclude(from) ? this.#takePiece(from, piece, now) : []));
  }

  /** After the last piece, applies the changes that arrived meanwhile, and compares with the peer. */
  #takePiece(from: NodeId, piece: SnapshotPiece, now: Now): ReplicaEffect[] {
    const { store, reconciliation, bootstrap, lostWriterRepair } = this.#shared;
    // This database wrote its own versions, so it need not wait for them.
    const dependencies = new Map([...piece.dependencies].filter(([origin]) => origin !== store.origin));
    const others = { ...piece, dependencies };
    const pieces = [...bootstrap.onPiece(from, others, now), ...lostWriterRepair.onPiece(from, others, now)];
    const effects = [...pieces, ...this.#checkEvicted()];
    if (!effects.some((it) => it.kind === "event" && it.event.kind === "bootstrap")) return effects;
    return [...effects, ...this.#applyReady(now), ...reconciliation.compareWith(from, now)];
  }

  onEmpty(from: NodeId, empties: readonly OriginRanges[], now: Now): ReplicaEffect[] {
    const { store, inbox, reconciliation, eviction } = this.#shared;
    const holdings = store.holdings();
    for (const empty of empties) {
      const isOwn = empty.origin === store.origin; // Only this node writes these versions.
      if (isOwn || eviction.isRefused(from, empty.origin)) continue;
      const versions = reconciliation.acceptedVersions(empty.origin, empty.versions, now);
      if (!versions.isEmpty) inbox.offerEmpty({ origin: empty.origin, versions }, holdings);
    }
    return this.#applyReady(now);
  }

  /** Applies the next changes, one slice at a time, so that a backlog never blocks the thread for long. */
  #applyReady(now: Now, served: SliceScope = "all"): ReplicaEffect[] {
    const { store, config, inbox, early } = this.#shared;
    const maxHlc = early.latestAccepted(now, store.highWater());
    const { applyBytesMax } = config;
    const { arrivals, more, early: tooEarly } = inbox.takeReady(store.holdings(), applyBytesMax, maxHlc, served);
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
    return served === "fresh" ? effects : [...effects, ...early.await(tooEarly, now)];
  }

  #apply(changes: readonly Change[], empties: readonly EmptyVersions[], now: Now): ReplicaEffect[] {
    const { store, spread, reconciliation, lostWriterRepair } = this.#shared;
    try {
      const { newDependencies } = reconciliation;
      const { rows, quarantined, forked, conflicts } = store.apply(changes, empties, newDependencies);
      lostWriterRepair.onRepaired(newDependencies, now);
      reconciliation.clearNewDependencies();
      return [
        ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
        ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
        ...conflicts.map(event),
        ...spread.applied(changes),
        ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
        ...this.#checkEvicted(),
      ];
    } catch (thrown) {
      return storeEvents(asAppError(thrown, "store-failed")); // The changes were not applied, so a later round fetches them again.
    }
  }
}
