/**
 * Finds "ghosts": rows of the global index whose apps the region no longer has. A region can remove only rows that are
 * in its own list, so each ghost is first added to that list, as the row of a vanished app.
 */
import type { SummaryConfig } from "./config.js";
import { isNewerThanLocalData } from "./index-repair.js";
import type { Overflow } from "./overflow.js";
import type { Row, Rows } from "./rows.js";
import type { IndexRow } from "./summary-messages.js";

/** Returns the rows to remove. `overflow` has the apps that exist, but lack a row because of the limit `appsMax`. */
export function adoptGhosts(
  indexRows: Iterable<IndexRow>,
  ownRows: Rows,
  overflow: Overflow,
  { appsMax, overflowMax }: SummaryConfig,
): Row[] {
  const ghosts: Row[] = [];
  for (const indexRow of indexRows) {
    const { app, class: appClass, detailHighWater: latestLocalWrite = 0n } = indexRow;
    if (appClass === undefined) continue; // The index has already removed the app.
    if (ownRows.has(app)) continue;
    if (isNewerThanLocalData(indexRow)) continue; // The app may not have replicated to this agent yet.
    if (ownRows.size >= appsMax + overflowMax) break;
    // Another publisher may have had room for an app that is in the overflow here. It keeps its row despite the limit.
    const existsInRegion = overflow.remove(app);
    const row = ownRows.add(app, appClass, latestLocalWrite, existsInRegion);
    if (!existsInRegion) ghosts.push(row);
  }
  return ghosts;
}
