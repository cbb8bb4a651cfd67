/**
 * The state that an agent needs in order to publish its region's apps to the global index: the summary of all apps, the
 * changed apps that are still to be examined, and the audit of the index. It grows with the number of apps, so only the
 * publisher and the next few agents in line hold it.
 */
import { Summary } from "../summary.ts";
import type { PublisherConfig } from "./config.ts";
import { IndexAudit } from "./index-audit.ts";
import { PendingApps } from "./pending-apps.ts";
import type { RegionView } from "./region-view.ts";

export interface PublisherState {
  readonly summary: Summary;
  readonly pending: PendingApps;
  readonly indexAudit: IndexAudit;
}

/** `view` reads the region's database. `generation` increases each time the region is restored from a backup. */
export function newPublisherState(view: RegionView, generation: number, config: PublisherConfig): PublisherState {
  const summary = new Summary(config.summary, generation);
  return { summary, pending: new PendingApps(view), indexAudit: new IndexAudit({ view, summary, generation, config }) };
}
