/**
 * Shared limits for `fleet-apps.ts` and `fleet-emptied.ts`, which both collect lists of apps from all regions. Those
 * lists can be very long, so this file also has a loop that processes them in batches and lets the agent serve lookups
 * in between.
 */
import { Slices } from "@patina/system";

export const COUNT_EVERY_MS = 1000;
/**
 * How long to wait for a region. After that, its previous list is used if it is newer than `RECENT_MS`, and otherwise
 * the region is reported as uncounted.
 */
export const REGION_PATIENCE_MS = 1300;
export const RECENT_MS = 10_000;
export const REGIONS_MAX = 1000;
/** How many apps are processed before other work may run. */
export const APPS_PER_BATCH = 500;

export async function forEachInBatches<T>(apps: readonly T[], work: (app: T) => void): Promise<void> {
  const slices = new Slices();
  for (const [at, app] of apps.entries()) {
    if (at % APPS_PER_BATCH === APPS_PER_BATCH - 1) await slices.next();
    work(app);
  }
}
