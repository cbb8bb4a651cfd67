/** What operators and hosts have ordered for a region's workers, and what follows from it. */
import type { Bar } from "./out.js";
import type { WorkersDown } from "./worker-health.js";

/** Orders for the whole region have this in place of a worker's name. */
export const WHOLE_REGION = "";

/**
 * Each kind is ordered and lifted by itself, so a host that boots never lifts its operator's drain.
 *
 *   drain        of a worker, or of the region
 *   shutdown     the drain that a host orders for itself
 *   removal      `detail` lists the nodes that had the worker's name, with commas
 *   auto-remove  of the region: `detail` is the number of seconds that a worker may stay away
 */
export type OrderKind = "drain" | "shutdown" | "removal" | "auto-remove";

export interface Order {
  readonly detail: string;
  readonly atMs: number;
}

/** The orders that are in force for one worker. */
export type Orders = Readonly<Partial<Record<OrderKind, Order>>>;

/** `nodes` have the worker's name. A removal does not hold for a new host with that name, which autoscaling may start any day. */
export function orderedBar(orders: Orders, nodes: readonly string[]): Bar | undefined {
  const { removal, drain, shutdown } = orders;
  if (removal !== undefined && nodes.every((node) => removedNodes(orders).includes(node))) return "removed";
  if (drain !== undefined) return "drained";
  return shutdown === undefined ? undefined : "shut-down";
}

export function removedNodes({ removal }: Orders): string[] {
  return removal === undefined || removal.detail === "" ? [] : removal.detail.split(",");
}

/** The removed nodes whose names new hosts have taken. They no longer speak for those names. `workers` is by node. */
export function replacedNodes(workers: ReadonlyMap<string, string>, ordersOf: (worker: string) => Orders): Set<string> {
  const isRemoved = ([node, worker]: [string, string]): boolean => removedNodes(ordersOf(worker)).includes(node);
  const taken = new Set([...workers].flatMap((it) => (isRemoved(it) ? [] : it[1])));
  return new Set([...workers].flatMap((it) => (isRemoved(it) && taken.has(it[1]) ? it[0] : [])));
}

export interface AwayWorker {
  /** By the region's record, or by this agent's own view if that is longer. */
  readonly awayMs: number;
  /** How long this agent has missed it. */
  readonly missedMs: number;
  readonly ordered: Bar | undefined;
}

/** A worker may have returned while this agent was down, and not have been heard of yet. */
const MISSED_MIN_MS = 30_000;

/**
 * The workers that have stayed away for too long. The region must have recorded the absence: both sides of an even split would otherwise
 * delete each other's rows. An operator's drain keeps a worker, because a repair may take days. A renamed worker has not gone away, and its
 * machines may run.
 */
export function overdueWorkers(down: WorkersDown, afterMs: number, awayOf: (worker: string) => AwayWorker): string[] {
  return [...down].flatMap(([worker, { isRecorded, bar }]) => {
    const { awayMs, missedMs, ordered } = awayOf(worker);
    const isOverdue = isRecorded && bar !== "renamed" && awayMs >= afterMs && missedMs >= MISSED_MIN_MS;
    return isOverdue && ordered !== "removed" && ordered !== "drained" ? [worker] : [];
  });
}
