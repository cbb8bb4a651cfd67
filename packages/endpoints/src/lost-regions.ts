/**
 * Decides whether the last known machines of an unreachable (`lost`) region stay healthy in an endpoint list. Often
 * only the route to the region's agents is broken, and its machines still work. They therefore become `critical` only
 * if a better region can take their traffic: a live region, or one whose last contact was much later.
 *
 * For example, an app runs only in `fra` and `syd`. If they were last heard 40 s and 45 s ago, both stay healthy. If
 * `syd` was last heard 90 s ago instead, its machines become `critical`.
 */
import { asCritical, type EvaluatedMachine, isHealthy } from "./evaluated-machine.js";
import { canFailOpen } from "./out.js";
import type { RegionMachines } from "./region-machines.js";

/** Regions that became unreachable within this time of each other are equally likely to be running. */
const LOST_TOGETHER_MS = 10_000;
/**
 * A region's silence is the time since its last contact. A live region gets this value instead of 0, so that it is
 * better even than a region that has been silent for less than `LOST_TOGETHER_MS`.
 */
const NOT_SILENT = -Infinity;

export function markLostRegions(machines: EvaluatedMachine[], regions: readonly RegionMachines[]): EvaluatedMachine[] {
  const lostRegions = regions.filter(({ contact }) => contact === "lost");
  if (lostRegions.length === 0) return machines;

  const silenceByRegion = new Map(lostRegions.map(({ region, ageMs = 0 }) => [region, ageMs]));
  const silenceMs = ({ endpoint }: EvaluatedMachine): number => silenceByRegion.get(endpoint.region) ?? NOT_SILENT;
  const usable = machines.filter(couldTakeTraffic);
  const shortestSilenceMs = usable.reduce((least, machine) => Math.min(least, silenceMs(machine)), Infinity);

  return machines.map((machine) => {
    if (!isHealthy(machine)) return machine;
    const hasBetterRegion = silenceMs(machine) > shortestSilenceMs + LOST_TOGETHER_MS;
    return hasBetterRegion ? asCritical(machine, "region-lost") : machine;
  });
}

/** Whether the machine is healthy, or merely has an unreachable worker or registrar. */
function couldTakeTraffic({ isStarted, reason }: EvaluatedMachine): boolean {
  if (!isStarted) return false;
  return reason === undefined || canFailOpen(reason);
}
