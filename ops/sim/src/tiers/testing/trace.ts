/**
 * Turns a published production trace (Alibaba Cluster Trace Program, cluster-trace-gpu-v2025) into machines of regions. The
 * trace has no regions, so larger apps get more of them, and a hash of its name places each instance in one of these.
 */
import { readFileSync } from "node:fs";
import { hash32, must } from "@patina/base";

export interface TraceEvent {
  /** Seconds since the start of the trace. */
  readonly atSeconds: number;
  readonly region: number;
  readonly machine: string;
  readonly app: string;
  readonly isUp: boolean;
}

/** An app gets one more region for this many instances. */
const INSTANCES_PER_REGION = 20;

/** The start of every instance, and its end if it has one, in the order of time. */
export function readTrace(path: string, regions: number): TraceEvent[] {
  const [header = "", ...lines] = readFileSync(path, "utf8").trim().split("\n");
  const columns = new Map(header.split(",").map((name, i) => [name, i]));
  const rows = lines.map((line) => line.split(","));
  const of = (row: readonly string[], name: string): string => row[must(columns.get(name), name)] ?? "";
  const sizes = new Map<string, number>();
  for (const row of rows) sizes.set(of(row, "app_name"), (sizes.get(of(row, "app_name")) ?? 0) + 1);
  const events = rows.flatMap((row): TraceEvent[] => {
    const [app, machine] = [of(row, "app_name"), of(row, "instance_sn")];
    const spread = Math.min(regions, 1 + Math.floor((sizes.get(app) ?? 0) / INSTANCES_PER_REGION));
    const region = (hash32(app) + (hash32(`${app}/${machine}`) % spread)) % regions;
    const up = { atSeconds: Number(of(row, "creation_time") || 0), region, machine, app, isUp: true };
    const goneSeconds = of(row, "deletion_time");
    return goneSeconds === "" ? [up] : [up, { ...up, atSeconds: Number(goneSeconds), isUp: false }];
  });
  return events.sort((a, b) => a.atSeconds - b.atSeconds);
}
