/**
 * Finds the apps that a region must publish again, by comparing the rows that the global index should have with those
 * that were read back from it. A row's `class` is `serving` or `standby`, and is undefined if the row was withdrawn.
 */
import { amongParts, type IndexParts } from "@patina/base";
import type { PlacementClass, Row } from "./rows.ts";
import type { IndexRow } from "./summary-messages.ts";

/** The index is divided into hash buckets ("parts"). If `partsRead` is given, only those buckets are compared. */
export function rowsToRepublish(
  expected: Iterable<Row>,
  indexed: ReadonlyMap<string, IndexRow>,
  partsRead: IndexParts | undefined,
): Row[] {
  const isPartRead = partsRead === undefined ? () => true : amongParts(partsRead);
  const wrongRows: Row[] = [];
  for (const row of expected) {
    if (!isPartRead(row.part)) continue;
    const indexRow = indexed.get(row.app);
    if (!needsRepair(indexRow, row.class)) continue;
    const isAbsentFromIndex = indexRow?.class === undefined;
    // After an app has left the region, its row stays in `expected` for a while, with `isObserved` set to false. If the
    // index no longer lists that app, do not bring it back.
    if (!row.isObserved && isAbsentFromIndex) continue;
    wrongRows.push(row);
  }
  return wrongRows;
}

function needsRepair(indexRow: IndexRow | undefined, expected: PlacementClass): boolean {
  // An outdated row is from before the region's last restore, and is published again even if its class is right.
  if (indexRow === undefined || indexRow.isOutdated === true) return true;
  return indexRow.class !== expected && !isNewerThanLocalData(indexRow);
}

/**
 * Whether the index row is newer than the app's last change in this agent's database. Such a row is left alone, because
 * it may reflect a change that has not replicated to this agent yet.
 */
export function isNewerThanLocalData(indexRow: IndexRow): boolean {
  const { highWater: timestampInIndex = 0n, detailHighWater: latestLocalWrite = 0n } = indexRow;
  return timestampInIndex > latestLocalWrite;
}
