/**
 * Keeps a worker from losing machines when it switches to a router that knows less. Suppose that fra is unreachable,
 * and the worker still serves fra's last known machines of `shop`. A router that has just started has never seen them,
 * so its state of `shop` (`next`) lacks them. The worker copies them from the state that it had (`before.part`), and
 * marks them as stale.
 */
import { asLastKnown, listsMachines, type PlacedRegion } from "@patina/placement";
import type { FleetPart } from "../wire/messages.ts";
import type { PreviousPart } from "../link/mirror.ts";

export interface KeptRegion extends PlacedRegion {
  /** For a region that was carried over, the age at which it is dropped. */
  readonly ageMaxMs?: number;
}

/**
 * Returns `next` with the regions that it lacks copied from `before`. A region is copied only if the router cannot
 * reach it, or may not know of it because its index is incomplete (`blind`). The copy expires at the age `keepMs`.
 */
export function withLastKnownRegions(next: FleetPart, before: PreviousPart<FleetPart>, keepMs: number): FleetPart {
  const reported = new Set(next.regions.filter(listsMachines).map(({ region }) => region));
  const carried = before.part.regions.flatMap((previous) => {
    if (!listsMachines(previous) || reported.has(previous.region)) return [];
    return asCarriedOver(previous, next, before, keepMs) ?? [];
  });
  if (carried.length === 0) return next;
  const isCarried = (region: string): boolean => carried.some((it) => it.region === region);
  return { ...next, regions: [...next.regions.filter(({ region }) => !isCarried(region)), ...carried] };
}

/** Marks a region for which `next` has no machines as stale. Returns undefined if the region has to be dropped. */
function asCarriedOver(
  previous: KeptRegion,
  next: FleetPart,
  before: PreviousPart<FleetPart>,
  keepMs: number,
): KeptRegion | undefined {
  // If the same router (`isOfSameAgent`) sent these machines and now omits them, it does so on purpose: they are too
  // old, or a restore has replaced them. Machines that were already carried over came from an earlier router, so they
  // may stay.
  const wasCarriedOver = previous.ageMaxMs !== undefined;
  if (before.isOfSameAgent && !wasCarriedOver) return undefined;

  // A router lists the regions that it cannot reach as `missing`. If it knows all regions, and mentions this one
  // nowhere, the app no longer runs there.
  const missingReason = next.missing.find(({ region }) => region === previous.region)?.reason;
  const hasAppLeftRegion = missingReason === undefined && next.blind !== true;
  if (hasAppLeftRegion) return undefined;

  // Suppose that the previous state arrived 60 s ago (`before.heldMs`), and was last known to be current 2 s ago
  // (`before.ageMs`). If fra was live, its machines are now 2 s old. If they arrived 10 s old, they are now 70 s old.
  const wasLive = previous.ageMs === 0;
  const ageMs = wasLive ? before.ageMs : Math.ceil(previous.ageMs + before.heldMs);
  if (ageMs > keepMs) return undefined;

  const region = { ...previous };
  // Rows that have only the endpoint columns (`short`) are marked as incomplete if they join whole rows.
  if (before.part.short === true && next.short !== true) region.shortened = true;
  // The copy replaces the region's entry in `next`, so it must keep the router's report that the region is unreachable.
  if (next.regions.some((it) => it.region === previous.region && it.contact === "lost")) region.contact = "lost";
  const note = missingReason ?? "the router's map is incomplete";
  return { ...asLastKnown(region, ageMs, note), ageMaxMs: keepMs };
}
