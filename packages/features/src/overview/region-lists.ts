/**
 * The dashboard and `patina status` count the fleet's unhealthy apps by collecting a list from every region. This file
 * has the limits of that work. The lists can be very long, so it also has loops that process them in batches, and let
 * the agent serve lookups in between (`slices.yieldToRequests()`).
 */
import { Slices } from "@patina/system";
import type { AppMap } from "./fleet-source.ts";

/** The shortest interval between two requests for a region's list. */
export const COUNT_EVERY_MS = 1000;
/**
 * How long to wait for a region. After that, its previous list is used if it is newer than `RECENT_MS`, and otherwise
 * the region is reported as uncounted.
 */
export const REGION_PATIENCE_MS = 1300;
export const RECENT_MS = 10_000;
/** The most regions whose lists are cached. */
export const REGIONS_MAX = 1000;
/** How many apps are processed before other work may run. */
const APPS_PER_BATCH = 500;

export async function forEachInBatches<T>(apps: readonly T[], work: (app: T) => void): Promise<void> {
  const slices = new Slices();
  for (const [at, app] of apps.entries()) {
    if (at % APPS_PER_BATCH === APPS_PER_BATCH - 1) await slices.yieldToRequests();
    work(app);
  }
}

/** Yields the index's app names after `after` in sorted batches, and lets other work run between them. */
export async function* appNameBatches(map: AppMap, after = ""): AsyncGenerator<readonly string[]> {
  const slices = new Slices();
  let last: string | undefined = after;
  while (last !== undefined) {
    const names = map.appsAfter(last, APPS_PER_BATCH);
    yield names;
    last = names.at(-1);
    await slices.yieldToRequests();
  }
}
