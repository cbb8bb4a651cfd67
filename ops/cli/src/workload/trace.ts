/**
 * Reads a recorded workload (a trace) for `patina dev --trace`. The trace is a CSV file with one row per instance. Each
 * row becomes up to three events, for the instance's creation, start and deletion. Times are in seconds, and an empty
 * time means that the event happened outside the recorded period.
 */
import { AppError, messageOf, must } from "@patina/base";
import { withFile } from "@patina/importer";
import { type Instance, regionOfInstance } from "./instance.ts";
import { readRows, type Row } from "./trace-csv.ts";

export interface TraceEvent {
  /** Seconds since the start of the trace; 0 for instances that existed before. */
  readonly atSeconds: number;
  readonly region: string;
  readonly instance: Instance;
  readonly state: "created" | "started" | "gone";
}

/** Returns the events in time order. Throws `bad-request`, with the line number, if a line is invalid. */
export async function readTrace(path: string, regions: readonly string[]): Promise<TraceEvent[]> {
  const rows = await readRows(path).catch((cause: unknown) => {
    if (cause instanceof AppError) throw withFile(path, cause);
    throw new AppError("bad-request", `cannot read the trace ${path}: ${messageOf(cause)}`, {
      cause,
      hint: "Name a CSV file.",
    });
  });
  const sizes = new Map<string, number>();
  for (const { app_name: app } of rows) sizes.set(app, (sizes.get(app) ?? 0) + 1);
  const events = rows.flatMap((row) => eventsOf(row, must(sizes.get(row.app_name), "a size"), regions));
  return events.sort((a, b) => a.atSeconds - b.atSeconds);
}

/** `size` is the number of instances of the row's app. */
function eventsOf(row: Row, size: number, regions: readonly string[]): TraceEvent[] {
  // The `machines` table counts whole processors, so fractional requests are rounded up.
  const gpus = Math.ceil(Number(row.gpu_request));
  const instance: Instance = {
    id: row.instance_sn,
    app: row.app_name,
    role: gpus > 0 ? "gpu" : "cpu",
    cpus: Math.ceil(Number(row.cpu_request)),
    memoryMb: Math.round(Number(row.memory_request) * 1024),
    gpus,
  };
  const region = regionOfInstance(instance, size, regions);
  // An empty creation time becomes 0, the start of the trace.
  const createdAt = Number(row.creation_time);
  const startedAt = row.scheduled_time === "" ? createdAt : Number(row.scheduled_time);
  const events: TraceEvent[] = [];
  if (startedAt > createdAt) events.push({ atSeconds: createdAt, region, instance, state: "created" });
  events.push({ atSeconds: startedAt, region, instance, state: "started" });
  if (row.deletion_time !== "") events.push({ atSeconds: Number(row.deletion_time), region, instance, state: "gone" });
  return events;
}
