/** What a border holds in memory while it publishes, or is among the next to do so. It grows with the region's apps. */
import { Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import { IndexAudit } from "./index-audit.js";
import { PendingApps } from "./pending-apps.js";
import type { RegionView } from "./region-view.js";

export interface Keeping {
  readonly summary: Summary;
  readonly pending: PendingApps;
  readonly indexAudit: IndexAudit;
}

export function newKeeping(view: RegionView, generation: number, config: BorderConfig): Keeping {
  const summary = new Summary(config.summary, generation);
  return { summary, pending: new PendingApps(view), indexAudit: new IndexAudit({ view, summary, generation, config }) };
}
