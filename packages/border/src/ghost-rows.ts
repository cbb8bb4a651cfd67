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
 * An agent can withdraw only rows that are in `ownRows`. This function therefore adopts the index's extra rows, as if
 * this agent had published them. It returns the ghosts among them, for the caller to withdraw.
 *
 * An agent publishes at most `appsMax` apps, and remembers up to `overflowMax` further ones in `appsOverLimit`.
 */
export function adoptGhosts(
  indexRows: Iterable<IndexRow>,
  ownRows: Rows,
  appsOverLimit: Overflow,
  { appsMax, overflowMax }: SummaryConfig,
): Row[] {
  const ghosts: Row[] = [];
  for (const indexRow of indexRows) {
    // `latestLocalWrite` is not from the index. This agent has added it: the time of the app's last change here.
    const { app, class: appClass, detailHighWater: latestLocalWrite = 0n } = indexRow;
    if (appClass === undefined) continue; // Neither `serving` nor `standby`, so the row is already withdrawn.
    if (ownRows.has(app)) continue;
    if (isNewerThanLocalData(indexRow)) continue; // The app may not have replicated to this agent yet.
    // Adopted rows may exceed `appsMax`, but not both limits together.
    if (ownRows.size >= appsMax + overflowMax) break;
    // An app that this agent left out only because of `appsMax` is no ghost. Another agent had room to publish it, so
    // it keeps its row, and moves from `appsOverLimit` to `ownRows`.
    const existsInRegion = appsOverLimit.remove(app);
    const row = ownRows.add(app, appClass, latestLocalWrite, existsInRegion);
    if (!existsInRegion) ghosts.push(row);
  }
  return ghosts;
}
