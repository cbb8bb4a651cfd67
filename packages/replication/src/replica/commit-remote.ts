/**
 * Writes a batch of other members' transactions (versions) to the database, and turns the outcome into events.
 *
 * A peer rebuilds old versions from its current rows. If version 9 has overwritten a row of version 5, version 5 comes
 * without that row, and this replica then depends on getting version 9. A version with no rows left is empty.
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
  /** Has the dependencies that peers have announced, and that are not saved yet. */
  readonly reconciliation: Reconciliation;
  /** Recovers omitted rows if a dependency never arrives. */
  readonly planner: MergePlanner;
}

export function commitRemote(
  { database, spread, reconciliation, planner }: CommitParts,
  changes: readonly Change[],
  empties: readonly EmptyVersions[],
): ReplicaEffect[] {
  try {
    const { dependencies } = reconciliation;
    // The dependencies are saved in the same transaction as the changes.
    const { rows, quarantined, forked, conflicts } = database.apply(changes, empties, dependencies.pending);
    dependencies.clearPending();
    // A rebuilt change is recognised by its lack of a `chain` hash.
    const mayOmitRows = empties.length > 0 || changes.some(({ chain }) => chain === undefined);
    if (mayOmitRows) planner.noteRebuiltChanges();
    return [
      // Changes that the database has rejected, and version numbers that a writer has used twice.
      ...quarantined.map(({ change, reason }) => event({ kind: "quarantined", change, reason })),
      ...forked.map(({ origin, version }) => event({ kind: "forked", origin, version })),
      ...conflicts.map(event),
      ...spread.applied(changes),
      ...(rows.length > 0 ? [event({ kind: "changed", source: "remote", rows })] : []),
    ];
  } catch (thrown) {
    // The changes were not applied, so anti-entropy fetches them again later.
    return databaseErrorEffects(asAppError(thrown, "store-failed"));
  }
}
