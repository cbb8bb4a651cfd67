/**
 * Checks one row of a local write just before it is stored. A row may be owned by a worker. Another worker can write it
 * only by making a _claim_, which takes the row over, either for that worker itself or for a third one.
 */
import type { Database } from "@patina/sqlite";
import type { Owners } from "../owners/ownership.js";
import type { DroppedNames } from "../rows/dropped-names.js";
import type { PendingRow } from "../rows/pending-row.js";
import type { MoveNotes } from "../tables/moves.js";
import { claimForOther, claimOf } from "./row-permissions.js";

export interface RowRules {
  readonly owners: Owners;
  /** The machines that have moved to another region. */
  readonly moves: Pick<MoveNotes, "assertNotMovedAway">;
  /** The columns that have been dropped from the schema. */
  readonly dropped: DroppedNames;
}

/** Returns the row as it must be stored. Throws unless this worker may write it. */
export function authorizeRow(rules: RowRules, db: Database, row: PendingRow, wallMs: number): PendingRow {
  const { owners, moves, dropped } = rules;
  const { rows: tableRows, key, values } = row;
  const claim = claimOf(row, owners.self.worker);
  // A machine that has moved to another region must not be recreated here, unless this worker claims it for itself.
  const needsMoveCheck = isCreation(row) && claim !== "for-this-worker";
  if (needsMoveCheck) moves.assertNotMovedAway(tableRows.table.name, key, tableRows.appOf(key, values) ?? "", wallMs);
  const withoutDroppedColumns = dropped.cleanLocalWrite(row);
  // Both calls below enforce the ownership rules, and add any change of owner to the row's metadata.
  if (claim === "for-other-worker") return claimForOther(owners, db, withoutDroppedColumns);
  return owners.authorize(db, withoutDroppedColumns);
}

function isCreation({ before, state: after }: PendingRow): boolean {
  return before === undefined && after !== undefined;
}
