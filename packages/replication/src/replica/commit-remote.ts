/**
 * Writes a batch of other members' transactions (versions) to the database, and turns the outcome into events.
 *
 * An old version may arrive incomplete, because the sender has rebuilt it from its current rows. If version 9 has
 * overwritten a row of version 5, then 5 comes without that row, and this replica depends on getting 9 too.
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

/** `empties` are versions that come without rows, because later versions have overwritten them all. */
export function commitRemote(
  { database, spread, reconciliation, planner }: CommitParts,
  changes: readonly Change[],
  empties: readonly EmptyVersions[],
): ReplicaEffect[] {
  try {
    // The sender has already announced such dependencies ("you also need 9"). They are saved with the changes.
    const { dependencies } = reconciliation;
    const { rows, quarantined, forked, conflicts } = database.apply(changes, empties, dependencies.pending);
    dependencies.clearPending();

    // Rebuilt versions are those without a `chain` hash. The planner must hear of them, because the snapshots that a
    // running repair has merged so far may not have their omitted rows.
    const hasRebuiltVersions = empties.length > 0 || changes.some(({ chain }) => chain === undefined);
    if (hasRebuiltVersions) planner.noteRebuiltChanges();
    return [
      // Changes that the database has rejected.
      ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
      // Version numbers that a writer has used twice.
      ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
      // Conflicts about which worker owns a row.
      ...conflicts.map(event),
      ...spread.applied(changes),
      ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
    ];
  } catch (thrown) {
    // The changes were not applied, so anti-entropy fetches them again later.
    return databaseErrorEffects(asAppError(thrown, "store-failed"));
  }
}
