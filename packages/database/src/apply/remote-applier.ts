/**
 * Applies the changes that other members have replicated to this database. A change has the rows of one transaction,
 * and is identified by its origin (the writer) and its version (a sequence number). Once a version is recorded as
 * "held", the database does not request it again.
 *
 * If a change cannot be applied, for example because it violates a CHECK, only that change is rolled back. It goes into
 * the quarantine, and the other changes go ahead. If the quarantine is full, the change and its origin's later versions
 * are instead left to be fetched again.
 */
import {
  type ApplyOutcome,
  type Change,
  type EmptyVersions,
  type Heads,
  holds,
  type OriginId,
  Ranges,
} from "@patina/base";
import { ChangeApplier, type ChangeApplierParts, type Effects } from "./change-applier.ts";
import { advanceHashChain } from "./fork-check.ts";

const NO_TIMESTAMP = 0n;

export class RemoteApplier {
  readonly #parts: ChangeApplierParts;
  readonly #applier: ChangeApplier;

  constructor(parts: ChangeApplierParts) {
    this.#parts = parts;
    this.#applier = new ChangeApplier(parts);
  }

  /**
   * Applies changes in the given order and records their versions as held, in one transaction. Throws `store-failed` if
   * the transaction could not be committed, in which case nothing has changed.
   *
   * A peer rebuilds old changes from its current rows, so they lack the rows that were overwritten since. Suppose that
   * version 9 has overwritten rows of version 7. `dependencies` then says that this replica is incomplete until it
   * holds version 9 too. If no row of version 7 is left, only its number arrives, in `empties`.
   */
  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome {
    const { origins, db, clock, transactions } = this.#parts;
    // For speed, the callback first runs without savepoints. If a change fails, the callback runs again with a
    // savepoint for each change. "NORMAL" is SQLite's `synchronous` level.
    return transactions.runOptimistically("NORMAL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      // Every rejected change, including those for which the quarantine has no room.
      const quarantined: { change: Change; reason: string }[] = [];
      const forked: Change[] = [];
      const deferredOrigins = new Set<OriginId>();
      let applied = 0;
      for (const change of changes) {
        if (holds(origins.holding(change.origin), change.version)) continue;
        if (deferredOrigins.has(change.origin)) continue;
        // "complete" means that this is a whole change, and not a piece of a snapshot.
        const refusal = this.#applier.tryApply(change, effects, "complete");
        if (refusal !== undefined) quarantined.push({ change, reason: refusal.reason });
        const isQuarantineFull = refusal?.isDeferred === true;
        if (isQuarantineFull) {
          // Skip this change and its origin's later versions. They do not count as held, so they are fetched again.
          deferredOrigins.add(change.origin);
          continue;
        }
        // Each change carries a running hash of its origin's history. A mismatch (fork) means that two databases write
        // as the same origin, as after a disk was cloned.
        if (advanceHashChain(origins, change) === "forked") forked.push(change);
        // Even a quarantined version counts as held, because requesting it again would return the same bytes.
        origins.markHeld(change.origin, Ranges.of(change.version, change.version), change.hlc, db);
        clock.observe(change.hlc);
        applied++;
      }
      this.#holdEmptyVersions(empties);
      for (const [origin, head] of dependencies) origins.dependOn(origin, head, db);
      return { applied, quarantined, forked, ...effects };
    });
  }

  /**
   * Merges one piece of a snapshot, which is a copy of all of a peer's rows. No version is recorded as held, because a
   * version's other rows may be in another piece. Rejected changes are returned as `quarantined`, but are not stored in
   * the quarantine. Throws like `apply`.
   */
  applySnapshotPiece(changes: readonly Change[], dependencies: Heads): ApplyOutcome {
    const { origins, db, clock, transactions } = this.#parts;
    return transactions.runOptimistically("NORMAL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      const quarantined: { change: Change; reason: string }[] = [];
      for (const [origin, head] of dependencies) origins.dependOn(origin, head, db);
      for (const change of changes) {
        const refusal = this.#applier.tryApply(change, effects, "snapshot");
        if (refusal !== undefined) {
          quarantined.push({ change, reason: refusal.reason });
          continue;
        }
        clock.observe(change.hlc);
        origins.observeTimestamp(change.origin, change.hlc);
      }
      return { applied: changes.length - quarantined.length, quarantined, forked: [], ...effects };
    });
  }

  /** Retries quarantined changes, since the schema may have changed. Changes that apply now leave the quarantine. */
  retryQuarantined(changes: readonly Change[]): ApplyOutcome {
    const { db, origins, quarantine, transactions } = this.#parts;
    return transactions.run("FULL", () => {
      const effects: Effects = { rows: [], conflicts: [] };
      const quarantined: { change: Change; reason: string }[] = [];
      let applied = 0;
      for (const change of changes) {
        // If the change fails again, `tryApply` puts it back into the quarantine.
        quarantine.discardByIndex(origins.getOrAssignIndex(change.origin, db), change.version);
        const refusal = this.#applier.tryApply(change, effects, "retry");
        if (refusal === undefined) applied++;
        else quarantined.push({ change, reason: refusal.reason });
      }
      return { applied, quarantined, forked: [], ...effects };
    });
  }

  /**
   * Records empty versions as held. They have no bytes to hash, so their origin's running hash (link) becomes unknown.
   */
  #holdEmptyVersions(empties: readonly EmptyVersions[]): void {
    const { origins, db } = this.#parts;
    for (const { origin, versions } of empties) {
      origins.markHeld(origin, versions, NO_TIMESTAMP, db);
      if (!versions.isEmpty) origins.setLatestHashLink(origin, undefined);
    }
  }
}
