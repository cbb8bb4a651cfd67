/**
 * A router that has just started knows less than the worker that turns to it. So the worker keeps the machines of regions that the
 * router cannot tell about.
 */
import type { PlacedRegion } from "@patina/placement";
import type { FleetPart } from "../wire/messages.js";
import type { Before } from "../link/mirror.js";

export interface KeptRegion extends PlacedRegion {
  /** Only for a region that was carried over: the age at which it goes. */
  readonly ageMaxMs?: number;
}

/** A region stays for up to `keepMs` while the router cannot reach it, or the router's map is not whole. */
export function carryOver(next: FleetPart, before: Before<FleetPart>, keepMs: number): FleetPart {
  const told = new Set(next.regions.filter(({ source }) => source !== "index").map(({ region }) => region));
  const carried = before.part.regions.flatMap((last: KeptRegion): KeptRegion[] => {
    if (last.source === "index" || told.has(last.region)) return [];
    const reason = next.missing.find(({ region }) => region === last.region)?.reason;
    // A router that has sent the machines itself, and drops them now, has reasons: they are too old, or were rolled back.
    const isDropped = before.isOfSameAgent && last.ageMaxMs === undefined;
    if (isDropped || (reason === undefined && next.blind !== true)) return [];
    const ageMs = last.ageMs === 0 ? before.ageMs : Math.ceil(last.ageMs + before.heldMs);
    // A lost region stays lost until some router has heard it.
    const isLost = next.regions.some(({ region, contact }) => region === last.region && contact === "lost");
    const verdict = isLost ? { contact: "lost" as const } : {};
    const note = reason ?? "the router's map is not whole";
    const form = before.part.short === true && next.short !== true ? { shortened: true as const } : {};
    return ageMs > keepMs
      ? []
      : [{ ...last, ...form, ...verdict, grade: "stale", source: "kept", ageMs, ageMaxMs: keepMs, note }];
  });
  if (carried.length === 0) return next;
  const isCarried = (region: string): boolean => carried.some((it) => it.region === region);
  return { ...next, regions: [...next.regions.filter(({ region }) => !isCarried(region)), ...carried] };
}
