/**
 * Tells the record of outages which workers are down, and since when. Only the coordinator supplies that list, so that
 * each outage is recorded once.
 */
import { type Daemon, recordOutages } from "@patina/daemon";
import type { Down } from "@patina/endpoints";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import type { WorkerTracking } from "./worker-tracking.ts";

export function recordWorkerOutages(daemon: Daemon, { workers, lifeCycle }: WorkerTracking): void {
  const isUp = (worker: string): boolean => !workers.down.has(worker) && workers.reachableNodesOf(worker).length > 0;
  recordOutages(daemon, "worker", () =>
    lifeCycle.isCoordinator ? { down: downIn(daemon, workers), isUp } : undefined,
  );
}

/**
 * Lists the workers that have an outage, and when each outage began. A restart is not listed, because a cleanly stopped
 * worker counts as down only after a minute.
 */
function downIn(daemon: Daemon, workers: WorkerLiveness): Down[] {
  const { monotonicMs, wallMs } = daemon.now();
  return [...workers.down].flatMap(([name, { exclusion, state }]) => {
    // An outage is an unreachable worker (no `exclusion`) or a clean stop (`left`). The other exclusions, such as an
    // eviction or a former name, are not new outages.
    const isOutage = exclusion === undefined || exclusion === "left";
    if (!isOutage) return [];
    const absencesMs = agentAbsencesMs(workers, name, monotonicMs);
    if (absencesMs.length === 0) return [];
    // The worker has been down since the last of its agents went away.
    const downForMs = Math.min(...absencesMs);
    return { name, sinceMs: wallMs - downForMs, isStopped: state === "left" };
  });
}

/** How long each absent agent with this worker name has been away. */
function agentAbsencesMs(workers: WorkerLiveness, name: string, monotonicMs: number): number[] {
  return workers.agentsOf(name).flatMap(({ node, departure }) => {
    const absence = workers.absenceOf(node);
    if (absence === undefined) return [];
    const observedMs = monotonicMs - absence.sinceMs;
    // This process may have started after the outage began. The recorded `departure` then shows a longer absence.
    const recordedMs = departure?.agoMs ?? 0;
    return Math.max(observedMs, recordedMs);
  });
}
