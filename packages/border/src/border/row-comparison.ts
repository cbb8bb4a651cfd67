/**
 * Decides which rows of the global index a region's publishing agent may correct. Suppose the index says that `shop`
 * runs in this region, but this agent's database has no such app. Either the row is stale, or `shop` is so new that it
 * has not replicated here yet.
 *
 * The later timestamp wins. This file therefore gives the local state a timestamp: one after the row's (`highWater`)
 * to overwrite the row, or one before it to leave the row alone for now.
 */
import type { Hlc, Now } from "@patina/base";
import type { IndexRow as AnnotatedRow } from "../summary-messages.js";
import type { Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import type { IndexedRow } from "./messages.js";
import { isWaitOver, type NewerRow, presenceLevel } from "./newer-rows.js";
import type { RegionView } from "./region-view.js";

/** How many successive corrections of one row are recognised as such. Each adds one tick to the row's timestamp. */
const CORRECTIONS_MAX = 64n;

export interface LocalRegion {
  readonly view: RegionView;
  /** This agent's list of the region's apps. An app's class is `serving`, `standby`, or undefined if it is absent. */
  readonly summary: Summary;
  /** Increases each time the region is restored from a backup. */
  readonly generation: number;
  readonly config: BorderConfig;
}

interface Verdict {
  /** The timestamp with which the local state competes against the row. */
  readonly correctionTime: Hlc;
  /** Set if the row is newer than the local data. It records when the wait for the change began. */
  readonly wait?: NewerRow;
}

/**
 * Takes the rows as a router sent them, and returns them annotated for `Summary`, which publishes the corrections.
 * Pass the returned `waits` to the next call as `earlierWaits`.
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
    // Nearly all rows are correct. A row from before a restore is still published once more, because an agent of the
    // old generation could otherwise overwrite it.
    if (row.class === local.summary.classOf(app)) return { app, class: row.class, isOutdated: predatesRestore };

    // The row differs. If it predates a restore, it has nothing that this agent could have missed, so it always loses.
    const indexTime = predatesRestore ? 0n : row.highWater;
    const { correctionTime, wait } = chooseCorrectionTime(local, row, indexTime, earlierWaits.get(app), now);
    if (wait !== undefined) waits.set(app, wait);
    // `Summary` calls the local state's timestamp `detailHighWater`, and overwrites the row unless that is earlier.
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
  const localTime = local.view.highWater(row.app); // When the app last changed in this agent's database.
  if (indexTime < localTime) return { correctionTime: localTime }; // The row is stale, so correct it at once.

  const justAfterRow = indexTime + 1n;
  // A row that is only a few ticks ahead comes from an earlier correction, because a real change is hardly ever that
  // close. There is then no change to wait for.
  const isEarlierCorrection = indexTime - localTime <= CORRECTIONS_MAX;
  if (isEarlierCorrection) return { correctionTime: justAfterRow };

  // The row is really newer, so give the change behind it time to replicate here. The wait counts from the first
  // comparison that saw this row.
  const wait = earlierWait?.highWater === indexTime ? earlierWait : { highWater: indexTime, sinceMs: now.monotonicMs };
  // An agent with incomplete data may only upgrade a row (absent → standby → serving), so that it never hides an app.
  const isUpgrade = presenceLevel(local.summary.classOf(row.app)) > presenceLevel(row.class);
  if (isWaitOver(local, wait, isUpgrade, now)) return { correctionTime: justAfterRow, wait };
  return { correctionTime: localTime, wait }; // This is earlier than the row, which therefore stays.
}
