/** Tells the record of outages which of the region's workers are down. */
import { type Daemon, recordOutages } from "@patina/daemon";
import type { Down } from "@patina/endpoints";
import type { Workers } from "../machines/workers.js";
import type { WorkerParts } from "./worker-parts.js";

export function recordWorkerOutages(daemon: Daemon, { workers, lifeCycle }: WorkerParts): void {
  const isUp = (worker: string): boolean => !workers.down.has(worker) && workers.heardOf(worker).length > 0;
  recordOutages(daemon, "worker", () => (lifeCycle.isInCharge ? { down: downIn(daemon, workers), isUp } : undefined));
}

/** An evicted host or a former name is no news. A restart is no outage either, since its worker is not down for a minute. */
function downIn(daemon: Daemon, workers: Workers): Down[] {
  const { monotonicMs, wallMs } = daemon.now();
  return [...workers.down].flatMap(([name, { exclusion, state }]) => {
    if (exclusion !== undefined && exclusion !== "left") return [];
    const agoMs = workers.agentsOf(name).flatMap(({ node, departure }) => {
      const absence = workers.absenceOf(node);
      // A recorded departure may be older than this process.
      return absence === undefined ? [] : Math.max(monotonicMs - absence.sinceMs, departure?.agoMs ?? 0);
    });
    return agoMs.length === 0 ? [] : { name, sinceMs: wallMs - Math.min(...agoMs), isStopped: state === "left" };
  });
}
