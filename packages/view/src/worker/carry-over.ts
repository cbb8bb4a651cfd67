/**
 * Merges a router's new state of an app with the state that a worker already has. A router that has just started may
 * know less than the worker that switches to it. The worker therefore keeps its last known machines in the regions for
 * which the router has none.
 */
import type { PlacedRegion } from "@patina/placement";
import type { FleetPart } from "../wire/messages.js";
import type { PreviousPart } from "../link/mirror.js";

export interface KeptRegion extends PlacedRegion {
  /** For a region that was carried over, the age at which it is dropped. */
  readonly ageMaxMs?: number;
}

/**
 * A region is kept for up to `keepMs` while the router cannot reach it, or the router's map is incomplete (`blind`).
 */
export function carryOver(next: FleetPart, before: PreviousPart<FleetPart>, keepMs: number): FleetPart {
  // A region whose source is `index` is only known to have the app, and comes without machines.
  const reported = new Set(next.regions.filter(({ source }) => source !== "index").map(({ region }) => region));
  const carried = before.part.regions.flatMap((previous: KeptRegion): KeptRegion[] => {
    if (previous.source === "index" || reported.has(previous.region)) return [];
    const missingReason = next.missing.find(({ region }) => region === previous.region)?.reason;
    // If the same router sent these machines and now omits them, it does so on purpose: they are too old, or a restore
    // has replaced them.
    const isDropped = before.isOfSameAgent && previous.ageMaxMs === undefined;
    if (isDropped || (missingReason === undefined && next.blind !== true)) return [];
    // A region that was live is as old as the link that delivered it. Any other has aged since it arrived.
    const ageMs = previous.ageMs === 0 ? before.ageMs : Math.ceil(previous.ageMs + before.heldMs);
    // A lost region stays lost until some router has contact with it.
    const isLost = next.regions.some(({ region, contact }) => region === previous.region && contact === "lost");
    const contactFields = isLost ? { contact: "lost" as const } : {};
    const note = missingReason ?? "the router's map is incomplete";
    // Rows that have only the endpoint columns (`short`) are marked as incomplete if they join whole rows.
    const shortenedFields = before.part.short === true && next.short !== true ? { shortened: true as const } : {};
    return ageMs > keepMs
      ? []
      : [
          {
            ...previous,
            ...shortenedFields,
            ...contactFields,
            grade: "stale",
            source: "kept",
            ageMs,
            ageMaxMs: keepMs,
            note,
          },
        ];
  });
  if (carried.length === 0) return next;
  const isCarried = (region: string): boolean => carried.some((it) => it.region === region);
  return { ...next, regions: [...next.regions.filter(({ region }) => !isCarried(region)), ...carried] };
}
