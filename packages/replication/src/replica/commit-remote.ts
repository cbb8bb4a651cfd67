/**
 * Writes a batch of other members' transactions (versions) to the database, and turns the outcome into events.
 *
 * A peer that is asked for an old version rebuilds it from its current rows. If version 9 has overwritten a row of
 * version 5, the "rebuilt" version 5 arrives without that row, which is then missing here until 9 arrives. The peer
 * announces this "dependency" on 9 beforehand. If 9 never arrives, a repair copies the row from peers' snapshots.
 */
import { asAppError, type Change, type EmptyVersions } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { MergePlanner } from "./merge-planner.js";
import type { Reconciliation } from "./reconciliation.js";
import type { Spread } from "./spread.js";
import { event, type ReplicaEffect, databaseErrorEffects } from "./replica-effect.js";

export interface CommitParts {
  readonly database: DatabasePort;
  /** Passes applied changes on to other members. */
  readonly spread: Spread;
  /** Fetches missing versions from peers. */
  readonly reconciliation: Reconciliation;
  /** Repairs this replica from peers' snapshots if a version never arrives. */
  readonly planner: MergePlanner;
}

/** Commits `changes` and `empties`. An empty version is a rebuilt version whose rows have all been overwritten. */
export function commitRemote(
  { database, spread, reconciliation, planner }: CommitParts,
  changes: readonly Change[],
  empties: readonly EmptyVersions[],
): ReplicaEffect[] {
  try {
    // Save the announced (`pending`) dependencies with the changes, so that a restart still knows what is missing.
    const { dependencies } = reconciliation;
    const { rows, quarantined, forked, conflicts } = database.apply(changes, empties, dependencies.pending);
    dependencies.clearPending();

    // Only an original change has a `chain` hash. After a rebuilt change, more rows may be missing here, so a running
    // repair must not assume that the snapshots which it has already copied were enough.
    const hasRebuiltVersions = empties.length > 0 || changes.some(({ chain }) => chain === undefined);
    if (hasRebuiltVersions) planner.noteRebuiltChanges();
    return [
      // Changes that the database has rejected.
      ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
      // Version numbers that a writer has used twice.
      ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
      // Conflicts about which worker owns a row.
      ...conflicts.map(event),
      ...spread.announceApplied(changes),
      ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
    ];
  } catch (thrown) {
    // The changes were not applied, so anti-entropy fetches them again later.
    return databaseErrorEffects(asAppError(thrown, "store-failed"));
  }
}
