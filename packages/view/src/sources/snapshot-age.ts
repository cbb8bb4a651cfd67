/**
 * Computes the age of an app's cached snapshot, which is the most by which it can be out of date. It is the greater of:
 * - the age of the regions that were already outdated when the snapshot was built, such as an unreachable one;
 * - the present delay of the connections (links) over which the app's changes arrive.
 */
import type { PlacedRegion } from "@patina/placement";
import type { SnapshotData } from "../app-snapshot.ts";
import type { LinkAge } from "./ages.ts";

/**
 * Returns a function, because the age changes while the snapshot stays the same. The function takes:
 * - `nowMs`: the time of the request.
 * - `wantedRegions`: the regions whose age counts, such as `["iad"]`. Undefined means all regions.
 * - `ignoreLateWorkersIn`: the regions in which the caller leaves out the machines of workers whose changes are late.
 */
export function snapshotAgeFunction(
  regions: readonly PlacedRegion[],
  builtAtMs: number,
  linkAges: readonly LinkAge[],
): SnapshotData["ageMs"] {
  // A region that is known only from the routers' index has no machines that could be out of date.
  const outdatedRegions = regions.filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  // With one link and no outdated region, there is nothing to combine.
  const [onlyLinkAge] = linkAges;
  if (outdatedRegions.length === 0 && linkAges.length === 1 && onlyLinkAge !== undefined) return onlyLinkAge;

  return (nowMs, wantedRegions, ignoreLateWorkersIn) => {
    let oldestMs = 0;
    for (const { region, ageMs } of outdatedRegions) {
      if (wantedRegions !== undefined && !wantedRegions.includes(region)) continue;
      // One late worker makes its whole region outdated, unless the caller omits that worker's machines.
      if (ignoreLateWorkersIn?.includes(region) === true) continue;
      // A region that was 5 s old when the snapshot was built is 7 s old two seconds later.
      oldestMs = Math.max(oldestMs, Math.ceil(ageMs + nowMs - builtAtMs));
    }
    // Each link returns its current delay, or 0 if it carries no wanted region. A caller passes `[]` as `wantedRegions`
    // to get the links' delay alone: the loop above then skips every region, but the links ignore an empty filter.
    for (const linkAge of linkAges) oldestMs = Math.max(oldestMs, linkAge(nowMs, wantedRegions));
    return oldestMs;
  };
}
