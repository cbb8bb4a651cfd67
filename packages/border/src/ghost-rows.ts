/**
 * Finds "ghosts": rows of the global index that place an app in this region, although the region no longer has it.
 * It compares the rows that were read back from the index with `ownRows`, this agent's list of what it has published.
 */
import type { SummaryConfig } from "./config.js";
import { isNewerThanLocalData } from "./index-repair.js";
import type { Overflow } from "./overflow.js";
import type { Row, Rows } from "./rows.js";
import type { IndexRow } from "./summary-messages.js";

/**
 * Adds the index's extra rows to `ownRows`, and returns the ghosts among them. The caller then removes the ghosts from
 * the index, which it can do only for rows that are in `ownRows`.
 */
export function adoptGhosts(
  indexRows: Iterable<IndexRow>,
  ownRows: Rows,
  appsOverLimit: Overflow,
  { appsMax, overflowMax }: SummaryConfig,
): Row[] {
  const ghosts: Row[] = [];
  for (const indexRow of indexRows) {
    // Each row comes annotated with the time of the app's last change in this agent's own database.
    const { app, class: appClass, detailHighWater: latestLocalWrite = 0n } = indexRow;
    if (appClass === undefined) continue; // The index has already removed the app.
    if (ownRows.has(app)) continue;
    if (isNewerThanLocalData(indexRow)) continue; // The app may not have replicated to this agent yet.
    // An agent publishes at most `appsMax` apps. The rows that are added here may exceed that by `overflowMax`.
    if (ownRows.size >= appsMax + overflowMax) break;
    // An app that this agent left out only because of `appsMax` is no ghost. Another agent had room to publish it, so
    // it keeps its row, and moves from `appsOverLimit` to `ownRows`.
    const existsInRegion = appsOverLimit.remove(app);
    const row = ownRows.add(app, appClass, latestLocalWrite, existsInRegion);
    if (!existsInRegion) ghosts.push(row);
  }
  return ghosts;
}
