/**
 * Keeps the lookups of a local app in the caller's region. A lookup that names no region is treated as if it had named
 * that one, so no failure, spill or drain can send the caller elsewhere. Every interface gets this rule through
 * `callerList`.
 */
import type { EndpointSelection, KnownApp, Viewpoint } from "./caller-question.ts";
import { listsMachines } from "./placement.ts";

/**
 * Returns the regions from which the caller may get endpoints, or undefined for any. The list is empty if the app is
 * local, and the caller's region is unknown.
 */
export function regionsInScope(
  known: KnownApp,
  selection: Pick<EndpointSelection, "near" | "regions">,
  viewpoint: Viewpoint,
): readonly string[] | undefined {
  if (!isConfined(known, selection)) return typeof selection.regions === "string" ? undefined : selection.regions;
  const region = regionNamedBy(selection.near, known, viewpoint) ?? viewpoint.ownRegion;
  return region === undefined ? [] : [region];
}

/** Whether the lookup covers only the caller's region, because it is for a local app, and does not ask for more. */
export function isConfined({ placement }: KnownApp, { regions }: Pick<EndpointSelection, "regions">): boolean {
  return placement.local === true && (regions === undefined || regions === "first");
}

/** Coordinates name no region, because the nearest region's database would still be the wrong one. */
function regionNamedBy(
  near: EndpointSelection["near"],
  { placement }: KnownApp,
  { places }: Viewpoint,
): string | undefined {
  if (typeof near !== "string") return undefined;
  const mayBeRegion = places?.isPartial === true || places?.has(near) === true;
  return mayBeRegion || placement.regions.some(({ region }) => region === near) ? near : undefined;
}

/**
 * Forgets the gaps in the agent's knowledge that do not concern this region. A local app's list thus stays complete and
 * conclusive while the routers or other regions are down.
 */
export function withGapsOfRegion(known: KnownApp, region: string, { ownRegion }: Viewpoint): KnownApp {
  const { placement } = known;
  const placed = placement.regions.find((it) => it.region === region);
  const isOwn = region === ownRegion;
  // A name in parentheses stands for regions that the agent cannot name, which never include its own.
  const missing = placement.missing.filter((it) => it.region === region || (!isOwn && it.region.startsWith("(")));
  const hasPartialMap = known.hasPartialMap === true && !isOwn && (placed === undefined || !listsMachines(placed));
  const hasAllRows = placed?.leftOut === undefined && placed?.shortened === undefined;
  const complete = missing.length === 0 && !hasPartialMap && hasAllRows;
  // That the app was found in other regions says nothing about this one.
  const result = placed === undefined && missing.some((it) => it.region === region) ? "unknown" : placement.result;
  const { expectsNoOtherRegion } = known;
  return { placement: { ...placement, result, missing, complete }, hasPartialMap, expectsNoOtherRegion };
}
