/**
 * When a router reports where an app runs, it flags the regions that are in trouble, so that agents move traffic away
 * from them. This file chooses those fields for one region, from what the router knows about it. For fra:
 *
 * - `contact` is set if fra is unreachable (`lost`), or only just back (`returning`). Both lower fra's rank.
 * - `minority` is set if fewer than half of fra's agents are left. fra keeps its rank, but `contact` says `returning`.
 * - `nearerThan: ["iad"]` means that fra is nearer to the client than iad, but that iad would take over its traffic.
 */
import type { PlannedRequest, Plan } from "./lookup-plan.js";
import { AS_MINORITY } from "./near.js";
import type { PlacedRegion } from "./placement.js";

export function failoverFields(
  { contact, nearerThan, isMinority }: PlannedRequest,
  { endpointRules }: Plan,
): Pick<PlacedRegion, "contact" | "minority" | "nearerThan"> {
  const isInTrouble = contact !== undefined || isMinority === true;
  // With `spills`, the operator also lets traffic leave a region that merely has few healthy machines.
  const mayLoseTraffic = isInTrouble || endpointRules.spills === true;
  return {
    ...(contact && { contact }),
    // This sets `minority`. It also overwrites `contact` with `returning`, because older agents ignore `minority`.
    ...(isMinority && AS_MINORITY),
    ...(mayLoseTraffic && nearerThan && { nearerThan }),
  };
}
