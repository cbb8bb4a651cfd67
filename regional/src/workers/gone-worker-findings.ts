/**
 * Defines two health warnings (findings) about workers that are gone, but whose machines still have rows. Only the
 * region's coordinator reports these findings. Both can apply to the same worker.
 *
 * - `abandoned-rows` asks for a clean-up: the rows will stay until an operator deletes them.
 * - `hidden-machines` warns of a possible outage: the worker vanished unplanned, so its machines may still be running.
 *
 * A worker can be gone in three ways:
 *
 * - An eviction ends its agent's membership of the region, and keeps its rows.
 * - An operator's removal also deletes its rows.
 * - An automatic removal, after a long absence, keeps its rows at first. The region deletes them in a later step.
 */
import { MEMBERS_TABLE_NAME } from "@patina/database";
import { absenceOf, WHOLE_REGION } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import { joinNames, NAMED_MAX } from "./finding-names.js";
import type { LifeCycle } from "./life-cycle.js";
import { WorkersWithMachines } from "./workers-with-machines.js";

/**
 * The region evicts a dead member automatically after a day. An eviction sooner than this must have come from an
 * operator.
 */
const AUTO_EVICTION_MIN_MS = 23 * 3_600_000;

/** Registers `abandoned-rows`, for rows that will stay until an operator deletes them. */
export function watchAbandonedRows(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { database } = daemon;
  const region = database.cluster.name;
  const workersWithMachines = new WorkersWithMachines(daemon, availability);
  const needsOperator = (worker: string): boolean => {
    if (awaitsAutoDeletion(worker, daemon, workers, availability)) return false;
    // No deletion is pending, so any rows that an evicted or removed worker still has will stay.
    const whyNoTraffic = availability.exclusionOf(worker);
    return whyNoTraffic === "evicted" || whyNoTraffic === "removed";
  };
  daemon.watchFinding("abandoned-rows", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    const names = workersWithMachines.among(() => [...workers.down.keys()].filter(needsOperator));
    return names.length === 0
      ? undefined
      : `workers that are gone still have rows, which get no traffic: ${joinNames(names, ", ")}. Preview their deletion with \`${removalPreviewCommand(names, region)}\``;
  });
}

/** Whether the region has removed the worker automatically, and is still going to delete its rows in a later step. */
function awaitsAutoDeletion(
  worker: string,
  { database }: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
): boolean {
  const adminState = database.orders;
  const isAutoRemovalOn = adminState.of(WHOLE_REGION)["auto-remove"] !== undefined;
  if (!isAutoRemovalOn || !availability.isAutoRemoved(worker)) return false;
  // Several hosts (nodes) may have had the worker's name. The region tracks each host's automatic removal in an absence
  // record, and sets the record's `droppedIn` when it deletes that host's rows.
  const areRowsDeleted = (node: string): boolean => absenceOf(adminState.of(worker), node)?.droppedIn !== undefined;
  return !workers.nodesOf(worker).every(areRowsDeleted);
}

/**
 * Registers `hidden-machines`. `patina status` reports a dead worker only until the region evicts the worker, although
 * the host may merely be behind a network partition. This finding begins at the moment of the eviction, so that the
 * problem stays visible.
 */
export function watchHiddenMachines(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { members } = daemon.database;
  const workersWithMachines = new WorkersWithMachines(daemon, availability);
  const hasVanished = (worker: string): boolean => {
    // A removed worker is meant to be gone, whether the removal was automatic or came from an operator.
    if (availability.exclusionOf(worker) === "removed") return false;
    const wasDrainedOrShutDown = availability.requestedExclusionOf(worker) !== undefined;
    if (wasDrainedOrShutDown) return false;
    // Every host with this name must have been evicted, and at least one eviction must have been automatic.
    const nodes = workers.nodesOf(worker);
    if (!nodes.every((node) => members.isNodeEvicted(node))) return false;
    return nodes.some((node) => (members.deadBeforeEvictionMs(node) ?? 0) > AUTO_EVICTION_MIN_MS);
  };
  daemon.watchFinding("hidden-machines", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    const names = workersWithMachines.among(() => [...workers.down.keys()].filter(hasVanished));
    return names.length === 0
      ? undefined
      : `these workers have not answered for a day, and their machines get no traffic: ${joinNames(names, ", ")}. Check their network. If the hosts are permanently gone, preview their removal with \`${removalPreviewCommand(names, daemon.database.cluster.name)}\``;
  });
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || !event.rows.some(({ table }) => table === MEMBERS_TABLE_NAME)) return;
    workersWithMachines.invalidate(); // The change may be an eviction, so discard the cached result.
    daemon.checkFindingNow("hidden-machines");
  });
}

function removalPreviewCommand(workers: readonly string[], region: string): string {
  return `patina workers remove ${workers.slice(0, NAMED_MAX).map(shellWord).join(" ")} --region ${region} --dry-run`;
}
