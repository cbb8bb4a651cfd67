/**
 * Chooses the fields of a lookup's result that make agents move traffic away from a region:
 *
 * - `contact` is set if the region is unreachable (`lost`), or only just back (`returning`).
 * - `minority` is set if fewer than half of its agents are left.
 * - `nearerThan` lists the farther regions that would take over its traffic.
 */
import type { Ask, Plan } from "./lookup-plan.js";
import { AS_MINORITY } from "./near.js";
import type { PlacedRegion } from "./placement.js";

export function failoverFields(
  { contact, nearerThan, isMinority }: Ask,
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
