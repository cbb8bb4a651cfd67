/**
 * Decides which machines of an app are healthy, and which may get traffic. HTTP, DNS, xDS and the Consul API all use
 * `listMachines`, so they agree. From each region's rows and its report on its workers, the function:
 *
 * 1. evaluates each machine by itself: its address, its state, and the health of its worker and registrar;
 * 2. marks the machines of unreachable regions as `critical`, if a better region can take their traffic;
 * 3. does the same for unconfirmed workers, if other workers can replace them;
 * 4. chooses the machines that get traffic.
 *
 * Ordering and filtering for a particular client happen later.
 */
import { type ClientFilter, findDemoted, hasUnconfirmed, SUSPECTED } from "./demotion.ts";
import { addressOf, type EndpointRules, isStartedRow } from "./endpoint-rules.ts";
import type { EndpointBase } from "./fields.ts";
import type { MachineRow } from "./labels.ts";
import { type LocatedMachine, locateMachines } from "./machine-locations.ts";
import { canFailOpen, failedCheckOutput, isMerelyUnreached, type OutOfService, type Reason } from "./out.ts";
import type { RegionMachines } from "./region-machines.ts";
import { assessRow } from "./row-health.ts";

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
  /** The machine is `unconfirmed` only because its worker is suspected, which no report treats as a failure. */
  readonly isSuspected?: true;
}

/** A machine between the steps. */
interface EvaluatedMachine {
  readonly endpoint: EndpointBase;
  readonly row: MachineRow;
  readonly isStarted: boolean;
  /** Why its worker, registrar or region makes the machine `critical`. Undefined if nothing is wrong with them. */
  readonly reason: Reason | undefined;
  readonly check: string | undefined;
  readonly isSuspected?: true;
}

/** Regions that became unreachable within this time of each other are equally likely to be running. */
const LOST_TOGETHER_MS = 10_000;
/**
 * A region's silence is the time since its last contact. A live region gets this value instead of 0, so that it is
 * better even than a region that has been silent for less than `LOST_TOGETHER_MS`.
 */
const NOT_SILENT = -Infinity;

/**
 * Evaluates every machine that has an address, including those that get no traffic. `filter` removes no machine, and
 * matters only in step 3. If the app `isLocal`, its regions cannot replace each other, so each fails open by itself.
 */
export function listMachines(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  onlyRegions?: string | readonly string[],
  filter: ClientFilter = () => true,
  isLocal = false,
): ListedMachine[] {
  const evaluated = evaluateMachines(regions, rules, onlyRegions);
  const machines = demoteUnconfirmed(markLostRegions(evaluated, regions), regions, filter);
  const used = new Set([...chooseForTraffic(machines), ...keptForTheirRegion(machines, regions, isLocal)]);
  return machines.map((machine) => {
    const { endpoint, row, isStarted, reason, check, isSuspected } = machine;
    // Node 20 takes several times as long for an object that begins with a spread, and this runs for each machine of
    // each response.
    return {
      row,
      isStarted,
      isUsed: used.has(machine),
      ...endpoint,
      ...(reason && { reason }),
      ...(check !== undefined && { check }),
      ...(isSuspected && { isSuspected }),
    };
  });
}

/** The rows that step 3 marks as `critical`. This depends on the other machines, so a single row does not show it. */
export function demotedRows(region: RegionMachines, rules: EndpointRules): Set<MachineRow> {
  const machines = hasUnconfirmed([region]) ? listMachines([region], rules, region.region) : [];
  return new Set(machines.filter(({ reason }) => reason === "unconfirmed").map(({ row }) => row));
}

function evaluateMachines(
  regions: readonly RegionMachines[],
  rules: EndpointRules,
  onlyRegions: string | readonly string[] | undefined,
): EvaluatedMachine[] {
  const outOfServiceByRegion = new Map(regions.map(({ region, out }) => [region, out]));
  const wantedRegions = typeof onlyRegions === "string" ? [onlyRegions] : onlyRegions;
  return locateMachines(regions)
    .filter(({ region }) => wantedRegions?.includes(region) ?? true)
    .flatMap((machine) => evaluateMachine(machine, outOfServiceByRegion.get(machine.region), rules) ?? []);
}

/** Returns undefined without a valid address. */
function evaluateMachine(
  { region, row, hosts }: LocatedMachine,
  out: OutOfService | undefined,
  rules: EndpointRules,
): EvaluatedMachine | undefined {
  const address = addressOf(row, rules);
  if (address === undefined) return undefined;
  const { host, port } = address;
  const { id, worker, reason } = assessRow(row, hosts, out, rules);
  const endpoint: EndpointBase = {
    id,
    region,
    host,
    ...(port === undefined ? {} : { port }),
    ...(worker === undefined ? {} : { worker }),
    health: reason === undefined ? "passing" : "critical",
  };
  const isStarted = isStartedRow(row, rules);
  return { endpoint, row, isStarted, reason, check: isStarted ? undefined : failedCheckOutput(id, out, row) };
}

/**
 * Decides whether the last known machines of an unreachable (`lost`) region stay healthy in an endpoint list. Often
 * only the route to the region's agents is broken, and its machines still work. They therefore become `critical` only
 * if a better region can take their traffic: a live region, or one whose last contact was much later.
 *
 * For example, an app runs only in `fra` and `syd`. If they were last heard 40 s and 45 s ago, both stay healthy. If
 * `syd` was last heard 90 s ago instead, its machines become `critical`.
 */
function markLostRegions(machines: EvaluatedMachine[], regions: readonly RegionMachines[]): EvaluatedMachine[] {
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

function couldTakeTraffic({ isStarted, reason }: EvaluatedMachine): boolean {
  if (!isStarted) return false;
  return reason === undefined || canFailOpen(reason);
}

/** Marks the machines of unconfirmed workers as `critical`, if other machines can replace them. */
function demoteUnconfirmed(
  machines: EvaluatedMachine[],
  regions: readonly RegionMachines[],
  filter: ClientFilter,
): EvaluatedMachine[] {
  if (!hasUnconfirmed(regions)) return machines;
  const causes = findDemoted(machines.filter(isHealthy), regions, filter);
  return machines.map((machine) => {
    const cause = causes.get(machine);
    if (cause === undefined) return machine;
    return asCritical(cause === SUSPECTED ? { ...machine, isSuspected: true } : machine, "unconfirmed");
  });
}

/**
 * Returns the healthy machines. If there is none, Patina fails open, and uses the machines of unreachable workers,
 * registrars and regions. An unused address costs one failed connection, whereas an empty list causes an outage.
 */
function chooseForTraffic(machines: readonly EvaluatedMachine[]): readonly EvaluatedMachine[] {
  const healthy = machines.filter(isHealthy);
  if (healthy.length > 0) return healthy;
  const started = machines.filter(({ isStarted }) => isStarted);
  return started.filter(({ reason }) => canFailOpen(reason) || reason === "region-lost");
}

/**
 * One agent's failure to reach a worker must not send traffic to another region. A region without a healthy machine
 * therefore fails open to such workers, even if other regions have healthy machines. For a local app, it fails open to
 * any unreachable worker or registrar.
 */
function keptForTheirRegion(
  machines: readonly EvaluatedMachine[],
  regions: readonly RegionMachines[],
  isLocal: boolean,
): EvaluatedMachine[] {
  return regions.flatMap(({ region, out, contact }) => {
    if ((!isLocal && out?.unreached === undefined) || contact === "lost") return [];
    const started = machines.filter(({ endpoint, isStarted }) => isStarted && endpoint.region === region);
    if (started.some(isHealthy)) return [];
    if (isLocal) return started.filter(({ reason }) => canFailOpen(reason));
    return started.filter(({ endpoint, reason }) => isMerelyUnreached(endpoint.worker, reason, out));
  });
}

/** Unlike `endpoint.health`, which reflects only `reason`, this also requires the machine to be started. */
function isHealthy({ isStarted, reason }: EvaluatedMachine): boolean {
  return isStarted && reason === undefined;
}

function asCritical(machine: EvaluatedMachine, reason: Reason): EvaluatedMachine {
  return { ...machine, reason, endpoint: { ...machine.endpoint, health: "critical" } };
}
