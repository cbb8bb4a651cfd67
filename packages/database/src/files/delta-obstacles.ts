/**
 * Checks whether a database can write an incremental checkpoint (backup) on top of an earlier checkpoint.
 *
 * Each writer (origin) numbers its transactions (versions). Suppose that the checkpoint has a writer's versions 1-40.
 * A database with only 1-35 is `behind`. If version 45 deleted a row, and the database has since purged (`collected`)
 * the tombstone, the increment would lack that deletion, and a restore would bring the row back.
 */
import { heldVersions, type Holdings, NO_HOLDING, Ranges } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.ts";
import { isErasing } from "../migration/eraser.ts";

/** `origins` lists the database's versions, and `checkpoint` the checkpoint's. Undefined means no obstacle. */
export function whyDeltaIsImpossible(
  db: Database,
  origins: Origins,
  checkpoint: Holdings,
): "behind" | "collected" | undefined {
  // The database is still waiting for some rows, or is halfway through erasing a dropped table or column. Both
  // states are reported as `behind` too, whatever versions the checkpoint has.
  if (!origins.isComplete || isErasing(db)) return "behind";
  for (const [origin, holding] of checkpoint) {
    const versionsOnlyInCheckpoint = heldVersions(holding).subtract(heldVersions(origins.holding(origin)));
    if (!versionsOnlyInCheckpoint.isEmpty) return "behind";
  }
  for (const { origin: originIndex, version: lastPurged } of readLastPurgedVersions(db)) {
    const { head: lastInCheckpoint, gaps } = checkpoint.get(origins.originOf(originIndex)) ?? NO_HOLDING;
    const lacksEarlierVersion = !Ranges.of(1, lastPurged).intersect(gaps).isEmpty;
    if (lastInCheckpoint < lastPurged || lacksEarlierVersion) return "collected";
  }
  return undefined;
}

/** Each writer's latest version with a purged tombstone. */
function readLastPurgedVersions(db: Database) {
  return db.prepare("SELECT origin, version FROM _patina_collected").all() as { origin: number; version: number }[];
}
