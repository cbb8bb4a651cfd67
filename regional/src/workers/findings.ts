/**
 * Defines the findings (health warnings) about workers, which appear in `patina status`, the dashboard and alerts. The
 * daemon calls each function passed to `watchFinding` every second. The function returns the finding's text, or
 * undefined if all is well. Each agent reports on its own worker, and the region's coordinator also reports on workers
 * that are gone.
 *
 * An "exclusion" is the reason why a worker gets no traffic, such as `drained`, `removed` or `evicted`. "Orders" are
 * the replicated administrative records about a worker or the whole region. A "requested" exclusion comes from an
 * operator or from the host itself.
 *
 * An eviction only drops a worker's agent from the region's members. A removal also deletes the worker's machine rows.
 *
 * Most findings skip workers without machines. `WorkersWithMachines.among` does that filtering, and caches its result.
 */
import { absenceOf, UNCONFIRMED_TEXTS, WHOLE_REGION } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { MEMBERS_TABLE_NAME } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.js";
import { watchDrains } from "./drain-finding.js";
import type { LifeCycle } from "./life-cycle.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import { RENAME, REPLACED } from "./own-name.js";
import { joinNames, NAMED_MAX } from "./finding-names.js";
import { watchLeases } from "./lease-findings.js";
import { WorkersWithMachines } from "./workers-with-machines.js";

/**
 * The region evicts a dead member automatically after a day. An eviction sooner than this must have come from an
 * operator.
 */
const AUTO_EVICTION_MIN_MS = 23 * 3_600_000;
/** Within this time, a host that drained itself for a shutdown should have stopped, or have rebooted and resumed. */
const SHUTDOWN_MS_MAX = 180_000;
/** The delay before `unconfirmed-worker` is reported. A returning worker normally catches up sooner. */
const UNCONFIRMED_AFTER_SECONDS = 3;

export function watchWorkers(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  watchLeases(daemon, workers, availability, lifeCycle);
  watchRemoved(daemon, workers, availability);
  watchRenamed(daemon, workers, availability);
  watchAbandoned(daemon, workers, availability, lifeCycle);
  watchHidden(daemon, workers, availability, lifeCycle);
  watchUnconfirmed(daemon, availability);
  watchUnfinishedShutdown(daemon);
  watchDrains(daemon, availability, lifeCycle);
}

function watchRemoved(daemon: HostAgent, workers: Workers, availability: MachineAvailability): void {
  const { worker: self } = daemon.database.owners.self;
  const resume = `patina workers resume ${shellWord(self)}`;
  daemon.watchFinding("removed-worker", () => {
    if (workers.isReplaced) return `${REPLACED}. ${RENAME}`;
    return availability.requestedExclusionOf(self) === "removed"
      ? `this worker was removed, so its machines get no traffic. Stop the host, or bring it back with \`${resume}\``
      : undefined;
  });
}

function watchRenamed(daemon: HostAgent, workers: Workers, availability: MachineAvailability): void {
  const { database, nodeId } = daemon;
  const region = database.cluster.name;
  const renamed = new WorkersWithMachines(daemon, availability);
  daemon.watchFinding("renamed-worker", () => {
    const formerNames = (): string[] =>
      database.workers.formerNames().flatMap(({ node, worker }) => (node === nodeId ? worker : []));
    // A former name counts as down unless another host is now running with it.
    const [name] = renamed.among(() => formerNames().filter((worker) => workers.down.has(worker)));
    return name === undefined
      ? undefined
      : `machines still have this worker's former name, and get no traffic. Register them again, then run \`patina workers remove ${shellWord(name)} --region ${region}\``;
  });
}

function watchAbandoned(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { database } = daemon;
  const region = database.cluster.name;
  const abandoned = new WorkersWithMachines(daemon, availability);
  // Rows that the automatic removal is still going to delete need no operator.
  const awaitsAutoDeletion = (worker: string): boolean => {
    const isAutoRemovalOn = database.orders.of(WHOLE_REGION)["auto-remove"] !== undefined;
    if (!isAutoRemovalOn || !availability.isAutoRemoved(worker)) return false;
    // `droppedIn` is set once the automatic removal has deleted the node's rows.
    return workers.nodesOf(worker).some((node) => absenceOf(database.orders.of(worker), node)?.droppedIn === undefined);
  };
  const isGone = (worker: string): boolean => {
    if (awaitsAutoDeletion(worker)) return false;
    const exclusion = availability.exclusionOf(worker);
    return exclusion === "evicted" || exclusion === "removed";
  };
  daemon.watchFinding("abandoned-rows", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    const names = abandoned.among(() => [...workers.down.keys()].filter(isGone));
    return names.length === 0
      ? undefined
      : `workers that are gone still have rows, which get no traffic: ${joinNames(names, ", ")}. Preview their deletion with \`${removalPreviewCommand(names, region)}\``;
  });
}

function removalPreviewCommand(workers: readonly string[], region: string): string {
  return `patina workers remove ${workers.slice(0, NAMED_MAX).map(shellWord).join(" ")} --region ${region} --dry-run`;
}

/**
 * Registers `hidden-machines`. `status` reports a dead worker only until the region evicts it, although the host may
 * merely be behind a network partition. This finding takes over at the moment of the eviction, so that the problem
 * never disappears from `status`.
 */
function watchHidden(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { members } = daemon.database;
  const hidden = new WorkersWithMachines(daemon, availability);
  // The worker was neither removed nor drained, and its nodes were evicted after one had been dead for about a day.
  const wasAutoEvicted = (worker: string): boolean => {
    if (availability.exclusionOf(worker) === "removed") return false;
    if (availability.requestedExclusionOf(worker) !== undefined) return false;
    const nodes = workers.nodesOf(worker);
    if (!nodes.every((node) => members.isNodeEvicted(node))) return false;
    return nodes.some((node) => (members.deadBeforeEvictionMs(node) ?? 0) > AUTO_EVICTION_MIN_MS);
  };
  daemon.watchFinding("hidden-machines", () => {
    const names = lifeCycle.isCoordinator ? hidden.among(() => [...workers.down.keys()].filter(wasAutoEvicted)) : [];
    return names.length === 0
      ? undefined
      : `these workers have not answered for a day, and their machines get no traffic: ${joinNames(names, ", ")}. Check their network. If the hosts are permanently gone, preview their removal with \`${removalPreviewCommand(names, daemon.database.cluster.name)}\``;
  });
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || !event.rows.some(({ table }) => table === MEMBERS_TABLE_NAME)) return;
    hidden.forget(); // The change may be an eviction, so discard the cached result.
    daemon.checkFindingNow("hidden-machines");
  });
}

/**
 * Registers `unconfirmed-worker`, for running workers whose latest writes this agent may lack. Every agent that avoids
 * a worker uses the same text, so `status` prints one line for all of them.
 */
function watchUnconfirmed(daemon: HostAgent, availability: MachineAvailability): void {
  const demoted = new WorkersWithMachines(daemon, availability);
  const text = (): string | undefined => {
    const names = availability.unconfirmed.size === 0 ? [] : demoted.among(() => [...availability.unconfirmed.keys()]);
    const causes = [...availability.unconfirmed].flatMap(([worker, cause]) =>
      names.includes(worker) ? `${worker} (${UNCONFIRMED_TEXTS[cause]})` : [],
    );
    return causes.length === 0
      ? undefined
      : `traffic avoids ${joinNames(causes.sort(), ", ")} wherever an app has enough other machines in this region`;
  };
  daemon.watchFinding("unconfirmed-worker", text, UNCONFIRMED_AFTER_SECONDS);
}

function watchUnfinishedShutdown(daemon: HostAgent): void {
  const { worker: self } = daemon.database.owners.self;
  const startedMs = daemon.now().wallMs;
  const resume = `patina workers resume ${shellWord(self)}`;
  daemon.watchFinding("unfinished-shutdown", () => {
    const { shutdown } = daemon.database.orders.of(self);
    if (shutdown === undefined) return undefined;
    const sinceMs = Math.max(startedMs, shutdown.atMs);
    return daemon.now().wallMs - sinceMs < SHUTDOWN_MS_MAX
      ? undefined
      : `this worker drained itself for a shutdown, but is still running. End the drain with \`${resume}\``;
  });
}
