/**
 * One agent of each region publishes the region's apps to the global index, and regularly reads the rows back. It may
 * then find a row that an earlier publisher wrote, say for the app `web`, and that is not among its own rows. Usually
 * `web` has since left the region, so the row is a "ghost" that must be withdrawn.
 */
import type { SummaryConfig } from "./config.ts";
import { isNewerThanLocalData } from "./index-repair.ts";
import type { Overflow } from "./overflow.ts";
import type { Row, Rows } from "./rows.ts";
import type { IndexRow } from "./summary-messages.ts";

/**
 * Returns the ghosts among `indexRows`, for the caller to withdraw. It also adds them to `ownRows`, this agent's list
 * of published rows, because an agent can withdraw only rows on that list.
 *
 * `appsOverLimit` holds up to `overflowMax` apps that exist in the region, but that this agent has not published
 * because it already has `appsMax` rows. If the index has such an app, the app also joins `ownRows`, but is no ghost.
 */
export function adoptGhosts(
  indexRows: Iterable<IndexRow>,
  ownRows: Rows,
  appsOverLimit: Overflow,
  { appsMax, overflowMax }: SummaryConfig,
): Row[] {
  const ghosts: Row[] = [];
  for (const indexRow of indexRows) {
    // The caller has annotated each index row with the time of the app's last change in this agent's database.
    const { app, class: appClass, detailHighWater: latestLocalWrite = 0n } = indexRow;
    if (appClass === undefined) continue; // Neither `serving` nor `standby`, so the row is already withdrawn.
    if (ownRows.has(app)) continue;
    if (isNewerThanLocalData(indexRow)) continue; // The app may not have replicated to this agent yet.
    // Adopting rows may take `ownRows` beyond `appsMax`, but by at most `overflowMax` rows.
    if (ownRows.size >= appsMax + overflowMax) break;
    // The index can have an app from `appsOverLimit` if an earlier publisher had room for it.
    const existsInRegion = appsOverLimit.remove(app);
    const row = ownRows.add(app, appClass, latestLocalWrite, existsInRegion);
    if (!existsInRegion) ghosts.push(row);
  }
  return ghosts;
}
