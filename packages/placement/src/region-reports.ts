/**
 * An empty endpoint list makes a proxy drop all its servers. So while a region still owes its report of the app's
 * machines, an agent answers `unknown` instead, and the proxy keeps them. This file says which regions owe a report.
 * The global index cannot replace a report, because it only names the regions that run the app.
 */
import type { PlacedRegion } from "./placement.js";

export function hasReported(name: string, regionsWithApp: readonly PlacedRegion[]): boolean {
  const source = sourceOf(name, regionsWithApp);
  // The source `region` is a current response, and `kept` is a cached one.
  return source === "region" || source === "kept";
}

/**
 * A report is expected only from the agent's own region, and from regions where the index lists the app. If every
 * region counted, one broken region would turn all empty lists into `unknown`, and proxies would keep drained machines.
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
