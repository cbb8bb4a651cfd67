/**
 * Registers the Prometheus metrics for a cluster's backups (_checkpoints_): how old they are, whether they have passed
 * a test restore (a _drill_), and how often work on them has failed.
 */
import { Counter, Gauge, type Registry } from "@prometheus-io/client";

/** The state of the cluster's checkpoints. An age is infinite if there is no such checkpoint. */
export interface CheckpointStats {
  readonly ageSeconds: number;
  /** How long changes have waited for a checkpoint; 0 without such changes. */
  readonly behindSeconds: number;
  /** The age of the newest full checkpoint that passed a test restore. */
  readonly verifiedAgeSeconds: number;
  /** The duration of this agent's last test restore. */
  readonly drillSeconds: number | undefined;
  /** Failures since the start, by kind of work. */
  readonly failures: Readonly<Record<string, number>>;
}

/** Call the returned function before each scrape, to update the counter of failures. */
export function addCheckpointMetrics(registry: Registry, readStats: () => CheckpointStats): () => void {
  const registers = [registry];
  const addGauge = (name: string, help: string, value: (stats: CheckpointStats) => number | undefined): void => {
    new Gauge({
      name,
      help,
      registers,
      collect() {
        const currentValue = value(readStats());
        // A gauge starts at 0, which would look like a measurement.
        if (currentValue === undefined) this.remove();
        else this.set(currentValue);
      },
    });
  };
  addGauge("patina_checkpoint_age_seconds", "Seconds since the cluster's newest checkpoint.", (it) => it.ageSeconds);
  addGauge(
    "patina_checkpoint_behind_seconds",
    "How long changes have been waiting for a checkpoint.",
    (it) => it.behindSeconds,
  );
  addGauge(
    "patina_checkpoint_verified_age_seconds",
    "Seconds since the newest full checkpoint that passed a test restore.",
    (it) => it.verifiedAgeSeconds,
  );
  addGauge("patina_checkpoint_drill_seconds", "Duration of this agent's last test restore.", (it) => it.drillSeconds);
  const failures = new Counter({
    name: "patina_checkpoint_failures_total",
    help: "Failed checkpoint work of this agent, by work: take, drill, check or prune.",
    labelNames: ["work"],
    registers,
  });
  // The statistics hold totals, but a counter takes only increments.
  const totalsAtLastScrape: Record<string, number> = {};
  return () => {
    for (const [work, times] of Object.entries(readStats().failures)) {
      failures.inc({ work }, times - (totalsAtLastScrape[work] ?? 0));
      totalsAtLastScrape[work] = times;
    }
  };
}
