/**
 * Writes a batch of other members' transactions (versions) to the database, and turns the outcome into events.
 *
 * A sender may have to rebuild an old version from its current rows. If version 9 has overwritten a row of version 5,
 * the "rebuilt" version 5 arrives without that row. This replica then has a "dependency" on version 9.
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
    // Senders announce dependencies ahead of the changes, and `pending` collects them. Save both together.
    const { dependencies } = reconciliation;
    const { rows, quarantined, forked, conflicts } = database.apply(changes, empties, dependencies.pending);
    dependencies.clearPending();

    // A change without a `chain` hash is rebuilt, so more rows may now be missing here. Tell the planner, because the
    // snapshots that a running repair has merged so far may have lacked those rows too.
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
