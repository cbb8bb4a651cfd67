/**
 * Defines the findings (health warnings) about workers, which appear in `patina status`, the dashboard and alerts. The
 * daemon calls each function passed to `watchFinding` every second. The function returns the finding's text, or
 * undefined if all is well.
 */
import { UNCONFIRMED_TEXTS } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import { watchDrainFinding } from "./drain-finding.js";
import type { LifeCycle } from "./life-cycle.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { Workers } from "../machines/workers.js";
import { RENAME, REPLACED } from "./own-name.js";
import { joinNames } from "./finding-names.js";
import { watchAbandonedRows, watchHiddenMachines } from "./gone-worker-findings.js";
import { watchLeaseFindings } from "./lease-findings.js";
import { WorkersWithMachines } from "./workers-with-machines.js";

/** Within this time, a host that drained itself for a shutdown should have stopped, or have rebooted and resumed. */
const SHUTDOWN_MS_MAX = 180_000;
/** The delay before `unconfirmed-worker` is reported. A returning worker normally catches up sooner. */
const UNCONFIRMED_AFTER_SECONDS = 3;

export function watchWorkerFindings(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  watchLeaseFindings(daemon, workers, availability, lifeCycle);
  watchRemoved(daemon, workers, availability);
  watchRenamed(daemon, workers, availability);
  watchAbandonedRows(daemon, workers, availability, lifeCycle);
  watchHiddenMachines(daemon, workers, availability, lifeCycle);
  watchUnconfirmed(daemon, availability);
  watchUnfinishedShutdown(daemon);
  watchDrainFinding(daemon, availability, lifeCycle);
}

/** Warns if this worker is still running although it was removed, or replaced by another host. */
function watchRemoved(daemon: HostAgent, workers: Workers, availability: MachineAvailability): void {
  const { worker: self } = daemon.database.owners.self;
  const resume = `patina workers resume ${shellWord(self)}`;
  daemon.watchFinding("removed-worker", () => {
    if (workers.isReplaced) return `${REPLACED}. ${RENAME}`;
    const wasRemovedOnRequest = availability.requestedExclusionOf(self) === "removed";
    return wasRemovedOnRequest
      ? `this worker was removed, so its machines get no traffic. Stop the host, or bring it back with \`${resume}\``
      : undefined;
  });
}

/** Warns if machines are still registered under one of this worker's former names. */
function watchRenamed(daemon: HostAgent, workers: Workers, availability: MachineAvailability): void {
  const { database, nodeId } = daemon;
  const region = database.cluster.name;
  const withMachines = new WorkersWithMachines(daemon, availability);
  daemon.watchFinding("renamed-worker", () => {
    const formerNames = (): string[] =>
      database.workers.formerNames().flatMap(({ node, worker }) => (node === nodeId ? worker : []));
    // Keep the former names that are down. A former name that is up now belongs to another host.
    const [name] = withMachines.among(() => formerNames().filter((worker) => workers.down.has(worker)));
    return name === undefined
      ? undefined
      : `machines still have this worker's former name, and get no traffic. Register them again, then run \`patina workers remove ${shellWord(name)} --region ${region}\``;
  });
}

/**
 * Warns of "unconfirmed" workers, which are running, but whose latest writes this agent may lack. All agents that avoid
 * a worker produce the same text, so `patina status` prints one line for all those agents.
 */
function watchUnconfirmed(daemon: HostAgent, availability: MachineAvailability): void {
  const withMachines = new WorkersWithMachines(daemon, availability);
  const text = (): string | undefined => {
    if (availability.unconfirmed.size === 0) return undefined;
    const names = withMachines.among(() => [...availability.unconfirmed.keys()]);
    const causes = [...availability.unconfirmed].flatMap(([worker, cause]) =>
      names.includes(worker) ? `${worker} (${UNCONFIRMED_TEXTS[cause]})` : [],
    );
    return causes.length === 0
      ? undefined
      : `traffic avoids ${joinNames(causes.sort(), ", ")} wherever an app has enough other machines in this region`;
  };
  daemon.watchFinding("unconfirmed-worker", text, UNCONFIRMED_AFTER_SECONDS);
}

/** Warns if this worker drained itself for a shutdown, and is still drained minutes later. */
function watchUnfinishedShutdown(daemon: HostAgent): void {
  const { worker: self } = daemon.database.owners.self;
  const startedMs = daemon.now().wallMs;
  const resume = `patina workers resume ${shellWord(self)}`;
  daemon.watchFinding("unfinished-shutdown", () => {
    const { shutdown } = daemon.database.orders.of(self);
    if (shutdown === undefined) return undefined;
    // After a reboot, count from this agent's start, so that the host has time to resume.
    const sinceMs = Math.max(startedMs, shutdown.atMs);
    return daemon.now().wallMs - sinceMs < SHUTDOWN_MS_MAX
      ? undefined
      : `this worker drained itself for a shutdown, but is still running. End the drain with \`${resume}\``;
  });
}
