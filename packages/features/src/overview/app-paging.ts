/**
 * Chooses the app names for one page of `GET /v1/overview/apps`. By default, the list has two parts: the unhealthy
 * apps, worst first, and then all other apps by name. If `web` is down and `db` is degraded, it reads `web, db, api,
 * blog`. With a health filter, there is only the first part. With `order=name`, the whole list is sorted by name.
 *
 * The cursor, `after`, is the last app of the previous page, whose health may have changed since.
 */
import type { AppsQuestion } from "./apps-question.js";
import type { AppMap } from "./fleet-source.js";
import { appNameBatches } from "./region-lists.js";

/** The cursor that comes before all apps. */
const START = "";

interface AppsByHealth {
  readonly down: readonly string[];
  readonly degraded: readonly string[];
  /** The apps that recently lost their last endpoint, by name, most urgent first. */
  readonly emptied?: ReadonlyMap<string, unknown> | undefined;
}

/** Returns a page's app names, plus one more if there is a next page. `map` has all apps of the fleet. */
export async function namesForPage(question: AppsQuestion, apps: AppsByHealth, map: AppMap): Promise<string[]> {
  const { health, contains, isByName, limit, after } = question;
  const matchesSearch = (app: string): boolean => app.toLowerCase().includes(contains);
  const worstFirst = selectByHealth(health, apps);
  if (health !== undefined) {
    const remaining = isByName ? worstFirst.filter((app) => app > after) : afterCursor(worstFirst, after);
    const names = remaining.filter(matchesSearch);
    if (isByName) names.sort();
    return names.slice(0, limit + 1);
  }

  const firstPart = isByName ? [] : worstFirst;
  const firstPartApps = new Set(firstPart);
  const startsInFirstPart = after === START || firstPartApps.has(after);
  const restOfFirstPart = startsInFirstPart ? afterCursor(firstPart, after) : [];
  const names = restOfFirstPart.filter(matchesSearch).slice(0, limit + 1);
  for await (const batch of appNameBatches(map, startsInFirstPart ? START : after)) {
    if (names.length > limit) break;
    names.push(...batch.filter((app) => !firstPartApps.has(app) && matchesSearch(app)));
  }
  return names.slice(0, limit + 1);
}

function selectByHealth(health: AppsQuestion["health"], { down, degraded, emptied }: AppsByHealth): readonly string[] {
  if (health === "down") return down;
  if (health === "emptied") return [...(emptied?.keys() ?? [])];
  return [...down, ...degraded];
}

/** Returns the apps that follow the cursor. If the cursor's app has recovered and left the list, names are compared. */
function afterCursor(apps: readonly string[], after: string): readonly string[] {
  const cursorAt = apps.indexOf(after);
  return cursorAt >= 0 ? apps.slice(cursorAt + 1) : apps.filter((app) => app > after);
}
