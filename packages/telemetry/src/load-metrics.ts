/**
 * Registers the Prometheus metrics for an agent's load. They show how long HTTP requests take, how large the database
 * is, how much disk space is free, and how busy and how large the process is.
 */
import { stat, statfs } from "node:fs/promises";
import { Gauge, Histogram, type Registry } from "@prometheus-io/client";
import { LoopDelay } from "./loop-delay.ts";

/** It never stops, so the successive agents of a process share it, like the event loop itself. */
let loopDelay: LoopDelay | undefined;

/** In seconds. They range from a response served from memory to a request that times out. */
export const LATENCY_BUCKETS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 2.5, 10];

/** `route` is a pattern such as `GET /v1/apps/:app/watch`, so the label has a fixed set of values. */
export type OnAnswered = (route: string, status: number, seconds: number) => void;

export function addRequestMetrics(registry: Registry): OnAnswered {
  const requests = new Histogram({
    name: "patina_http_request_seconds",
    help: "Time until the response starts, by route and status, such as 2xx. For a router's placements, see patina_region_ask_seconds.",
    labelNames: ["route", "status"],
    buckets: LATENCY_BUCKETS,
    registers: [registry],
  });
  return (route, status, seconds) => requests.observe({ route, status: `${Math.floor(status / 100)}xx` }, seconds);
}

export function addDiskGauges(registry: Registry, databasePath: string): void {
  const addGauge = (name: string, help: string, value: () => Promise<number>): void => {
    new Gauge({
      name,
      help,
      registers: [registry],
      async collect() {
        this.set(await value().catch(() => NaN)); // A failing disk must not hide the other metrics.
      },
    });
  };
  addGauge("patina_database_bytes", "Size of the database with its write-ahead log.", async () => {
    const [database, log] = await Promise.all([stat(databasePath), stat(`${databasePath}-wal`)]);
    return database.size + log.size;
  });
  addGauge("patina_disk_free_bytes", "Free space on the file system of the database.", async () => {
    const { bavail, bsize } = await statfs(databasePath);
    return bavail * bsize;
  });
}

export function addProcessGauges(registry: Registry): void {
  const registers = [registry];
  const delay = (loopDelay ??= new LoopDelay());
  new Gauge({
    name: "patina_event_loop_delay_p99_seconds",
    help: "Event loop delay since the last scrape, 99th percentile.",
    registers,
    collect() {
      this.set(delay.takeP99Seconds());
    },
  });
  new Gauge({
    name: "patina_resident_memory_bytes",
    help: "Resident memory of the process.",
    registers,
    collect() {
      this.set(process.memoryUsage.rss());
    },
  });
}
