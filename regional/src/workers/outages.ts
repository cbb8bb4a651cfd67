/**
 * Supplies the region's workers to `recordOutages`, which records when each outage begins and ends. Only the region's
 * coordinator reports, so that each outage is recorded once.
 */
import { type Daemon, recordOutages } from "@patina/daemon";
import type { Down } from "@patina/endpoints";
import type { Workers } from "../machines/workers.js";
import type { WorkerParts } from "./worker-parts.js";

export function recordWorkerOutages(daemon: Daemon, { workers, lifeCycle }: WorkerParts): void {
  const isUp = (worker: string): boolean => !workers.down.has(worker) && workers.reachableNodesOf(worker).length > 0;
  recordOutages(daemon, "worker", () =>
    lifeCycle.isCoordinator ? { down: downIn(daemon, workers), isUp } : undefined,
  );
}

/**
 * Lists the workers that are down, and since when. Evicted hosts and former names are not new outages, so they are
 * skipped. A restart does not appear either, because a cleanly stopped worker counts as down only after a minute.
 */
function downIn(daemon: Daemon, workers: Workers): Down[] {
  const { monotonicMs, wallMs } = daemon.now();
  return [...workers.down].flatMap(([name, { exclusion, state }]) => {
    // `exclusion` is the reason, if any, why the worker's machines may not be listed. `left` means a clean stop.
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
function agentAbsencesMs(workers: Workers, name: string, monotonicMs: number): number[] {
  return workers.agentsOf(name).flatMap(({ node, departure }) => {
    const absence = workers.absenceOf(node);
    if (absence === undefined) return [];
    const observedMs = monotonicMs - absence.sinceMs;
    // The departure record may show that the outage began before this process started.
    const recordedMs = departure?.agoMs ?? 0;
    return Math.max(observedMs, recordedMs);
  });
}
