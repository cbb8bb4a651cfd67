/**
 * App names are case-sensitive, but DNS names are not. This file finds the app that a name means if case is ignored.
 * For `Web`, it prefers the app `Web`, then `web`, and then any other spelling, such as `WEB`.
 */
import { appNamed as chooseSpelling } from "@patina/placement";
import type { AppSnapshot, DetailLevel } from "./app-snapshot.ts";

interface AppCache {
  /** Returns what is known of the app now, without waiting. `need` says how much detail is wanted. */
  subscribeAndRead(app: string, need: DetailLevel): AppSnapshot;
  isSubscribed(app: string): boolean;
}

/** Returns undefined if the caller has to wait for a region's response. */
export function resolveSpelling(cache: AppCache, name: string, need: DetailLevel): string | undefined {
  // To resolve `Web`, look up `web`. Its snapshot lists the apps with other spellings in `names.others`.
  const lower = name.toLowerCase();
  const { placement, names, lacksData } = cache.subscribeAndRead(lower, need);

  // If that lookup is inconclusive, as when no router is reachable, `Web` itself may still be in the cache.
  const isInconclusive = placement.result === "unknown";
  if (isInconclusive && name !== lower && isCachedAndFound(cache, name, need)) return name;

  const hasLowerCaseApp = placement.regions.length > 0;
  if (lacksData) {
    // A region that has yet to respond may have a better spelling, unless the exact one has already been found.
    const hasExactSpelling = (name === lower && hasLowerCaseApp) || names?.others?.includes(name) === true;
    if (!hasExactSpelling) return undefined;
  }
  return chooseSpelling(name, hasLowerCaseApp, names);
}

function isCachedAndFound(cache: AppCache, app: string, need: DetailLevel): boolean {
  return cache.isSubscribed(app) && cache.subscribeAndRead(app, need).placement.regions.length > 0;
}
