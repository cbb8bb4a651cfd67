/**
 * Chooses the app names for one page of `GET /v1/overview/apps`. The cursor, `after`, is the name of the last app on
 * the previous page. That app moves in the list if its health changes, so the client can also send the `group` that the
 * app was in at the time: `down`, `degraded` or `other`.
 */
import type { AppsQuestion } from "./apps-question.ts";
import type { AppMap } from "./fleet-source.ts";
import { appNameBatches } from "./region-lists.ts";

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
  const { health, contains, isByName, limit, after, group } = question;
  const matchesSearch = (app: string): boolean => app.toLowerCase().includes(contains);
  const unhealthyApps = selectByHealth(health, apps);

  // With a health filter, list only the apps that match it: worst first, or by name with `order=name`.
  if (health !== undefined) {
    const remaining = isByName ? unhealthyApps.filter((app) => app > after) : unhealthyAfterCursor(question, apps);
    const names = remaining.filter(matchesSearch);
    if (isByName) names.sort();
    return names.slice(0, limit + 1);
  }

  // Without a filter, the list has two parts: the unhealthy apps, worst first, and then all others by name. If `web` is
  // down and `db` is degraded, it reads `web, db, api, blog`. With `order=name`, all apps are in the second part.
  const firstPartApps = new Set(isByName ? [] : unhealthyApps);
  const wasUnhealthy = group === undefined ? firstPartApps.has(after) : group !== "other";
  const startsInFirstPart = !isByName && (after === START || wasUnhealthy);
  const restOfFirstPart = startsInFirstPart ? unhealthyAfterCursor(question, apps) : [];
  const names = restOfFirstPart.filter(matchesSearch).slice(0, limit + 1);
  // Fill the rest of the page from the second part.
  for await (const batch of appNameBatches(map, startsInFirstPart ? START : after)) {
    if (names.length > limit) break;
    names.push(...batch.filter((app) => !firstPartApps.has(app) && matchesSearch(app)));
  }
  return names.slice(0, limit + 1);
}

/** Returns the group that an app is listed in, or undefined if the list is not ordered by group. */
export function groupOf(app: string, { health, isByName }: AppsQuestion, apps: AppsByHealth): AppsQuestion["group"] {
  if (isByName || health === "emptied") return undefined;
  if (apps.down.includes(app)) return "down";
  return apps.degraded.includes(app) ? "degraded" : "other";
}

/** Returns the apps that match the health filter and follow the cursor, worst first. */
function unhealthyAfterCursor({ health, after, group }: AppsQuestion, apps: AppsByHealth): readonly string[] {
  if (after === START || group === undefined || health === "emptied")
    return afterCursor(selectByHealth(health, apps), after);
  if (group === "other") return []; // The cursor is past all unhealthy apps.
  // Continue in the cursor's group. The down apps come first, so after a down app all degraded apps remain.
  const rest = afterCursor(apps[group], after);
  return selectByHealth(health, group === "down" ? { ...apps, down: rest } : { down: [], degraded: rest });
}

/** Returns the apps that match the health filter, worst first. The default is all down and degraded apps. */
function selectByHealth(health: AppsQuestion["health"], { down, degraded, emptied }: AppsByHealth): readonly string[] {
  if (health === "down") return down;
  if (health === "emptied") return [...(emptied?.keys() ?? [])];
  return [...down, ...degraded];
}

/**
 * Returns the apps that follow the cursor in the list. The cursor's app may have recovered and left the list since the
 * previous page. In that case, this returns the apps whose names sort after the cursor.
 */
function afterCursor(apps: readonly string[], after: string): readonly string[] {
  const cursorAt = apps.indexOf(after);
  return cursorAt >= 0 ? apps.slice(cursorAt + 1) : apps.filter((app) => app > after);
}
