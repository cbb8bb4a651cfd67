/**
 * Applies the data that other members send: single changes, and the pieces of snapshots. Changes first enter the
 * `Inbox`, which puts them in order. What happens next depends on the load:
 *
 *   quiet     changes are applied as soon as they arrive
 *   busy      changes are gathered for a few milliseconds, so that many frames share one transaction
 *   backlog   a timer applies one slice (a batch of limited size) at a time, so that the thread never blocks for long
 */
import { asAppError, type Change, changeBytes, type EmptyVersions, holds, type NodeId, type Now } from "@patina/base";
import { BusyDetector, type Inbox, type OriginRanges, type SliceScope } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import type { EarlyChanges } from "./early-changes.ts";
import type { MergePlanner } from "./merge-planner.ts";
import type { Merge, MergeStep, Piece } from "./merge.ts";
import type { PurgeAnnouncement } from "./purge-announcements.ts";
import type { Reconciliation } from "./reconciliation.ts";
import { catchDatabaseErrors, databaseErrorEffects, event, type ReplicaEffect } from "./replica-effect.ts";
import type { Spread } from "./spread.ts";
import type { StaleDiskCheck } from "./stale-disk-check.ts";

interface SharedParts {
  readonly database: DatabasePort;
  readonly spread: Spread;
  readonly config: AgentConfig;
  readonly inbox: Inbox;
  readonly reconciliation: Reconciliation;
  readonly early: EarlyChanges;
  readonly merge: Merge;
  readonly planner: MergePlanner;
  readonly diskCheck: StaleDiskCheck;
}

export class RemoteChanges {
  readonly #shared: SharedParts;
  readonly #busyDetector: BusyDetector;
  /** Whether a backlog is being applied, so that a timer is set for its next slice. */
  #isApplyingBacklog = false;
  /** Whether changes are waiting to be applied together with later ones. */
  #hasGathered = false;
  /** The timer keeps running if the changes are applied early, and then serves the next batch. */
  #isGatherTimerSet = false;

  constructor(shared: SharedParts) {
    this.#shared = shared;
    this.#busyDetector = new BusyDetector(shared.config.gossip);
  }

  /** Whether changes are arriving so fast that they are being gathered. */
  get isBusy(): boolean {
    return this.#isGatherTimerSet;
  }

  /**
   * Applies or gathers received changes. If a writer's version 8 arrives while 7 is missing (a gap), 8 stays parked in
   * the inbox, and 7 is requested from the sender.
   */
  onChanges(from: NodeId, changes: readonly Change[], now: Now): ReplicaEffect[] {
    const { database, config, inbox, reconciliation } = this.#shared;
    // Ignore this database's own changes. If it has lost some, that is detected when a peer connects.
    const newChanges = changes.filter(
      (it) => it.origin !== database.origin && !holds(database.held.get(it.origin), it.version),
    );
    for (const change of newChanges) inbox.offer(change, database.held);
    if (this.#shouldGather(newChanges, now)) {
      const writers = newChanges.map(({ origin }) => origin);
      const gaps = inbox.knownGaps(database.held, writers);
      return [...this.#waitForMore(config.gossip.gatherMs), ...reconciliation.requestVersions(from, gaps, now)];
    }
    // Apply the changes now. During a backlog, the scope `fresh` applies only the changes of writers without a backlog,
    // so that those writers do not have to wait for it.
    const applied = this.#applyNextSlice(now, this.#isApplyingBacklog ? "fresh" : "all");
    return [...applied, ...reconciliation.requestVersions(from, inbox.knownGaps(database.held), now)];
  }

  /** Whether to wait for more changes. Waiting helps if frames arrive quickly, with no backlog and no full slice. */
  #shouldGather(newChanges: readonly Change[], now: Now): boolean {
    const { config, inbox } = this.#shared;
    // A frame with nothing new neither starts nor ends the gathering.
    const isBusy = newChanges.length === 0 ? this.#hasGathered : this.#busyDetector.onArrival(now);
    if (!isBusy || this.#isApplyingBacklog) return false;
    const hasRoomInSlice = inbox.parkedBytes < config.applyBytesMax;
    return hasRoomInSlice;
  }

  #waitForMore(afterMs: number): ReplicaEffect[] {
    this.#hasGathered = true;
    if (this.#isGatherTimerSet) return [];
    this.#isGatherTimerSet = true;
    return [{ kind: "wake", afterMs, timer: { kind: "gathered" } }];
  }

  /** Handles requested versions that are empty, because all their rows have since been overwritten. */
  onEmpty(empties: readonly OriginRanges[], now: Now): ReplicaEffect[] {
    const { database, inbox } = this.#shared;
    for (const empty of empties) {
      const isOwn = empty.origin === database.origin; // Only this node writes these versions.
      if (!isOwn && !empty.versions.isEmpty) inbox.offerEmpty(empty, database.held);
    }
    return this.#applyNextSlice(now);
  }

  /** Commits one slice from the inbox. The scope `fresh` leaves out the writers that have a backlog. */
  #applyNextSlice(now: Now, scope: SliceScope = "all"): ReplicaEffect[] {
    const { database, config, inbox, early, merge } = this.#shared;
    // Apply nothing during a sweep. A change could put a deleted row back into a part that has already been swept.
    if (merge.isSweeping) return [];
    this.#hasGathered = false;

    // 1. Take the slice and commit it. Changes that are dated too far in the future are left out, as `tooEarly`.
    const latestTimestamp = early.latestAccepted(now, database.highWater());
    const { applyBytesMax } = config;
    const { arrivals, more, early: tooEarly } = inbox.takeReady(database.held, applyBytesMax, latestTimestamp, scope);
    const effects: ReplicaEffect[] = [];
    const changes = arrivals.flatMap((it) => (it.kind === "change" ? [it.change] : []));
    const empties = arrivals.flatMap((it) => (it.kind === "empty" ? [it.empty] : []));
    if (arrivals.length > 0) effects.push(...this.#commit(changes, empties));

    // 2. If more changes may be waiting, continue from a timer, so that other work gets a turn of the event loop.
    const isFull = changes.reduce((sum, change) => sum + changeBytes(change), 0) >= applyBytesMax;
    if ((more || isFull) && !this.#isApplyingBacklog) {
      this.#isApplyingBacklog = true;
      effects.push({ kind: "wake", afterMs: 0, timer: { kind: "apply" } });
    }

    // 3. Schedule a retry of the future-dated changes. `blockUntilDue` needs the complete list of them, so skip this
    // step if the scope `fresh` has left out some writers.
    return scope === "fresh" ? effects : [...effects, ...early.blockUntilDue(tooEarly, now)];
  }

  #commit(changes: readonly Change[], empties: readonly EmptyVersions[]): ReplicaEffect[] {
    const { database, spread, reconciliation, planner } = this.#shared;
    try {
      // Save the announced dependencies with the changes, so that a restart still knows what is missing.
      const { dependencies } = reconciliation;
      const due = dependencies.dueWith([...changes, ...empties].map(({ origin }) => origin));
      const { rows, quarantined, forked, conflicts } = database.apply(changes, empties, due);
      dependencies.clearPending();

      // Only an original change has a `chain` hash. After a rebuilt change, more rows may be missing here, so a running
      // repair must not assume that the snapshots which it has already copied were enough.
      const hasRebuiltVersions = empties.length > 0 || changes.some(({ chain }) => chain === undefined);
      if (hasRebuiltVersions) planner.lostWriterRepair.noteRebuiltChanges();
      return [
        ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
        ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
        ...conflicts.map(event),
        ...spread.announceApplied(changes),
        ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
      ];
    } catch (thrown) {
      // The changes were not applied, so anti-entropy fetches them again later.
      return databaseErrorEffects(asAppError(thrown, "store-failed"));
    }
  }

  // Timers that continue the work.

  onGatherDue(now: Now): ReplicaEffect[] {
    this.#isGatherTimerSet = false;
    return this.applyGathered(now);
  }

  /**
   * Applies the gathered changes now, unless a backlog's timer is about to do so. Call it before handling any frame
   * that compares versions or ends a response.
   */
  applyGathered(now: Now): ReplicaEffect[] {
    return this.#hasGathered && !this.#isApplyingBacklog ? this.#applyNextSlice(now) : [];
  }

  /** Handles the timer `apply`, which serves both a backlog and a snapshot merge that is removing deleted rows. */
  onSliceDue(now: Now): ReplicaEffect[] {
    this.#isApplyingBacklog = false;
    const { merge } = this.#shared;
    return merge.isSweeping
      ? catchDatabaseErrors(() => this.#afterMergeStep(merge.sweep(now), now))
      : this.#applyNextSlice(now);
  }

  /** Retries the changes that were delayed because their timestamps were in the future. */
  onEarlyDue(now: Now): ReplicaEffect[] {
    this.#shared.early.onDue();
    return this.#applyNextSlice(now);
  }

  // If single changes are not enough to catch up, a peer sends a snapshot of all its rows. Its pieces bypass the inbox.

  /** Merges one piece of a snapshot. Throws `store-failed`. */
  onSnapshot(from: NodeId, piece: Piece, announced: PurgeAnnouncement | undefined, now: Now): ReplicaEffect[] {
    const { database, diskCheck, merge } = this.#shared;
    // If the peer knows of our own version 9, but we have written only 7, then our disk is an old copy.
    const diskCheckEffects = diskCheck.checkOwnVersionAtPeer(piece.dependencies.get(database.origin) ?? 0, now);
    // The piece also counts as the peer's response, for which the disk check may be waiting.
    diskCheck.onAnswered(from, now);
    // This database wrote its own versions, so it need not wait for them.
    const dependencies = new Map([...piece.dependencies].filter(([origin]) => origin !== database.origin));
    return [
      ...diskCheckEffects,
      ...this.#afterMergeStep(merge.onPiece(from, { ...piece, dependencies }, announced, now), now),
    ];
  }

  /** Returns a merge step's effects. After the last step, also applies the waiting changes, and compares again. */
  #afterMergeStep({ effects, merged }: MergeStep, now: Now): ReplicaEffect[] {
    if (merged === undefined) return effects;
    const { planner, reconciliation } = this.#shared;
    return [
      ...effects,
      ...catchDatabaseErrors(() => planner.onMerged(merged, now)),
      ...this.#applyNextSlice(now),
      ...reconciliation.compareWith(merged.peer, now),
    ];
  }
}
