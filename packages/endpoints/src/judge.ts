/**
 * Decides which machines (instances) of an app are healthy, and which may get traffic. HTTP, DNS, xDS and the Consul
 * API all use `listMachines`, so they agree. From each region's rows and its report on its workers, the function:
 *
 * 1. evaluates each machine by itself: its address, its state, and the health of its worker and registrar;
 * 2. marks the machines of unreachable regions as `critical`, if a better region can take their traffic;
 * 3. does the same for unconfirmed workers, whose latest changes may be missing, if other workers can replace them;
 * 4. chooses the machines that get traffic.
 *
 * Ordering and filtering for a particular client happen later.
 */
import { demoteUnconfirmed, hasUnconfirmed } from "./demotion.js";
import type { EndpointRules } from "./endpoint-rules.js";
import { type EvaluatedMachine, evaluateMachine, isHealthy } from "./evaluated-machine.js";
import type { EndpointBase } from "./fields.js";
import type { MachineRow } from "./labels.js";
import { markLostRegions } from "./lost-regions.js";
import { locateMachines } from "./machine-locations.js";
import { canFailOpen, type Reason } from "./out.js";
import type { RegionMachines } from "./region-machines.js";

export interface ListedMachine extends EndpointBase {
  readonly row: MachineRow;
  /** The row has the values that `EndpointRules.only` requires. */
  readonly isStarted: boolean;
  /** The machine may get traffic. */
  readonly isUsed: boolean;
  /** Why the machine's health is `critical`. */
  readonly reason?: Reason;
  /** The output of the failed check for which the registrar has stopped the machine. */
  readonly check?: string;
}

/**
 * Evaluates every machine that has an address, including those that get no traffic. `isAccepted` says which rows the
 * caller will keep, because step 3 must not count on replacements that the caller then filters out.
 */
export function listMachines(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  onlyRegions?: string | readonly string[],
  isAccepted: (row: MachineRow) => boolean = () => true,
): ListedMachine[] {
  const evaluated = evaluateMachines(regions, rules, onlyRegions);
  const machines = demoteUnconfirmed(markLostRegions(evaluated, regions), regions, isAccepted);
  const used = new Set(chooseForTraffic(machines));
  return machines.map((machine) => {
    const { endpoint, row, isStarted, reason, check } = machine;
    // Node 20 takes several times as long for an object that begins with a spread, and this runs for each machine of
    // each response.
    return {
      row,
      isStarted,
      isUsed: used.has(machine),
      ...endpoint,
      ...(reason && { reason }),
      ...(check !== undefined && { check }),
    };
  });
}

function evaluateMachines(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  onlyRegions: string | readonly string[] | undefined,
): EvaluatedMachine[] {
  const outOfServiceByRegion = new Map(regions.map(({ region, out }) => [region, out]));
  const wantedRegions = typeof onlyRegions === "string" ? [onlyRegions] : onlyRegions;
  // `locateMachines` lists each machine once, even while two regions have a row for it during a move.
  return locateMachines(regions)
    .filter(({ region }) => wantedRegions?.includes(region) ?? true)
    .flatMap((machine) => evaluateMachine(machine, outOfServiceByRegion.get(machine.region), rules) ?? []);
}

/**
 * Returns the healthy machines. If there is none, Patina fails open, and uses the machines of unreachable workers,
 * registrars and regions. A wrong address costs one failed connection, whereas an empty list causes an outage.
 */
function chooseForTraffic(machines: readonly EvaluatedMachine[]): readonly EvaluatedMachine[] {
  const healthy = machines.filter(isHealthy);
  if (healthy.length > 0) return healthy;
  const started = machines.filter(({ isStarted }) => isStarted);
  return started.filter(({ reason }) => canFailOpen(reason) || reason === "region-lost");
}

/** The rows that step 3 marks as `critical`. This depends on the other machines, so a single row does not show it. */
export function demotedRows(region: RegionMachines, rules: EndpointRules): Set<MachineRow> {
  const machines = hasUnconfirmed([region]) ? listMachines([region], rules, region.region) : [];
  return new Set(machines.filter(({ reason }) => reason === "unconfirmed").map(({ row }) => row));
}
