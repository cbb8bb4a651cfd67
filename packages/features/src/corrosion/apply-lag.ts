/**
 * Measures replication lag for `p99_lag` in `/v1/health`, a route of Corrosion (Fly.io's replicated SQLite service)
 * that Patina imitates. When the agent applies replicated changes, it samples the age of the newest change from any
 * other agent. That age compares two hosts' clocks, so it includes any clock skew.
 */
import { hlcToMs } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";

const SAMPLE_EVERY_MS = 200;
const WINDOW_MS = 120_000;

export class ApplyLag {
  readonly #database: ReplicatedDatabase;
  #samples: { readonly atMs: number; readonly lagMs: number }[] = [];

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
  }

  onApplied(): void {
    const { monotonicMs: atMs, wallMs } = systemNow();
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_EVERY_MS) return;
    // The table has a row for each writer (`origin`), with the timestamp (`hlc`) of its latest change.
    const [[newest] = []] = this.#database.read("SELECT max(hlc) FROM _patina_origins WHERE origin <> ?", [
      this.#database.origin,
    ]);
    if (typeof newest !== "bigint" || newest === 0n) return;
    this.#samples = [
      ...this.#samples.slice(-WINDOW_MS / SAMPLE_EVERY_MS),
      { atMs, lagMs: Math.max(0, wallMs - hlcToMs(newest)) },
    ];
  }

  /** Returns the 99th percentile of the recent samples in seconds, or 0 if there are none. */
  p99(): number {
    const sinceMs = systemNow().monotonicMs - WINDOW_MS;
    const lags = this.#samples.filter(({ atMs }) => atMs > sinceMs).map(({ lagMs }) => lagMs);
    return (lags.sort((a, b) => a - b)[Math.floor(lags.length * 0.99)] ?? 0) / 1000;
  }
}
