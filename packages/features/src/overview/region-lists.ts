/** The limits for collecting lists of apps from all regions, and a loop that handles long lists without delaying lookups. */
import { Slices } from "@patina/system";

export const COUNT_EVERY_MS = 1000;
/** A slower region counts with its last answer, if that is recent enough, and otherwise as uncounted. */
export const REGION_PATIENCE_MS = 1300;
export const RECENT_MS = 10_000;
export const REGIONS_MAX = 1000;
/** So many apps are handled between two other answers. */
export const APPS_PER_TURN = 500;

export async function inTurns<T>(apps: readonly T[], work: (app: T) => void): Promise<void> {
  const slices = new Slices();
  for (const [at, app] of apps.entries()) {
    if (at % APPS_PER_TURN === APPS_PER_TURN - 1) await slices.next();
    work(app);
  }
}
