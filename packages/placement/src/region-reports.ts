/**
 * Says whether a region has reported an app's machines. The global index only names the regions that run the app, so
 * the machines must come from each region itself.
 */
import type { PlacedRegion } from "./placement.js";

export function hasReported(name: string, regionsWithApp: readonly PlacedRegion[]): boolean {
  const source = sourceOf(name, regionsWithApp);
  // The source `region` is a current response, and `kept` is a cached one.
  return source === "region" || source === "kept";
}

/**
 * A report is expected only from the agent's own region, and from regions where the index lists the app. If every
 * region counted, one broken region would make proxies in the whole fleet keep their drained machines.
 */
export function owesReport(
  name: string,
  regionsWithApp: readonly PlacedRegion[],
  ownRegion: string | undefined,
): boolean {
  const isKnownOnlyFromIndex = sourceOf(name, regionsWithApp) === "index";
  const isUnreportedOwnRegion = name === ownRegion && !hasReported(name, regionsWithApp);
  return isKnownOnlyFromIndex || isUnreportedOwnRegion;
}

function sourceOf(name: string, regionsWithApp: readonly PlacedRegion[]): PlacedRegion["source"] | undefined {
  return regionsWithApp.find(({ region }) => region === name)?.source;
}
