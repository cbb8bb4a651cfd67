/**
 * Decides which rows of the global index a region's publishing agent may correct. Suppose the index says that `shop`
 * runs in this region, but this agent's database has no such app. Either the row is stale, or `shop` is so new that it
 * has not replicated here yet.
 *
 * Each decision takes the form of a timestamp for the correction. `Summary`, which publishes the corrections, skips any
 * correction that is older than its row. A later timestamp thus overwrites the row, and an earlier timestamp spares it.
 */
import type { Hlc, Now } from "@patina/base";
import type { IndexRow as AnnotatedRow } from "../summary-messages.ts";
import type { Summary } from "../summary.ts";
import type { PublisherConfig } from "./config.ts";
import type { IndexedRow } from "./messages.ts";
import { isWaitOver, type NewerRow, presenceLevel } from "./newer-rows.ts";
import type { RegionView } from "./region-view.ts";

/** How many successive corrections of one row are recognised as such. Each adds one tick to the row's timestamp. */
const CORRECTIONS_MAX = 64n;

export interface LocalRegion {
  readonly view: RegionView;
  /** This agent's list of the region's apps. An app's class is `serving`, `standby`, or undefined if it is absent. */
  readonly summary: Summary;
  /** Increases each time the region is restored from a backup. */
  readonly generation: number;
  readonly config: PublisherConfig;
}

interface Verdict {
  /** The correction's timestamp. It is earlier than the row's timestamp if the row must stay for now. */
  readonly correctionTime: Hlc;
  /** Set if the row is newer than the local data. It records since when this agent has been waiting to catch up. */
  readonly wait?: NewerRow;
}

/**
 * Returns the index rows, with a correction's timestamp (`detailHighWater`) added to each row that differs from the
 * summary. Pass the returned `waits` to the next call as `earlierWaits`.
 */
export function compareRows(
  local: LocalRegion,
  indexRows: readonly IndexedRow[],
  earlierWaits: ReadonlyMap<string, NewerRow>,
  now: Now,
): { rows: AnnotatedRow[]; waits: Map<string, NewerRow> } {
  const waits = new Map<string, NewerRow>();
  const rows = indexRows.map((row): AnnotatedRow => {
    const { app } = row;
    const predatesRestore = row.generation < local.generation;
    // Nearly all rows match the summary. A matching row from before a restore is marked for publishing under the new
    // generation, because an agent of the old generation could otherwise overwrite the row.
    if (row.class === local.summary.observedClassOf(app)) return { app, class: row.class, isOutdated: predatesRestore };

    // The row differs. A row from before a restore gets the timestamp 0, so that any correction overwrites it.
    // Any other row keeps its own timestamp (`highWater`).
    const indexTime = predatesRestore ? 0n : row.highWater;
    const { correctionTime, wait } = chooseCorrectionTime(local, row, indexTime, earlierWaits.get(app), now);
    if (wait !== undefined) waits.set(app, wait);
    return { app, class: row.class, highWater: indexTime, detailHighWater: correctionTime };
  });
  return { rows, waits };
}

function chooseCorrectionTime(
  local: LocalRegion,
  row: IndexedRow,
  indexTime: Hlc,
  earlierWait: NewerRow | undefined,
  now: Now,
): Verdict {
  const localTime = local.view.latestTimestampOf(row.app); // When the app last changed in this agent's database.
  if (indexTime < localTime) return { correctionTime: localTime }; // The row is stale, so correct it at once.

  const justAfterRow = indexTime + 1n;
  // A correction is dated one tick after the row that it replaces, whereas two real changes are hardly ever that close.
  // A row that is only a few ticks ahead is therefore an earlier correction, and this agent has missed no change.
  const isEarlierCorrection = indexTime - localTime <= CORRECTIONS_MAX;
  if (isEarlierCorrection) return { correctionTime: justAfterRow };

  // The row reflects a change that this agent lacks, so wait for the change to replicate here. The wait counts from the
  // first comparison that saw this row.
  const wait = earlierWait?.highWater === indexTime ? earlierWait : { highWater: indexTime, sinceMs: now.monotonicMs };
  // If this agent's data is incomplete, the wait ends only for an upgrade (absent → standby → serving), because a
  // mistaken downgrade would hide a running app.
  const isUpgrade = presenceLevel(local.summary.observedClassOf(row.app)) > presenceLevel(row.class);
  if (isWaitOver(local, wait, isUpgrade, now)) return { correctionTime: justAfterRow, wait };
  // Keep waiting. `localTime` is earlier than the row's timestamp, so the row stays.
  return { correctionTime: localTime, wait };
}
