/** What operators and hosts have ordered for a region's workers, and what follows from it. */
import type { Bar } from "./out.js";

/** Orders for the whole region have this in place of a worker's name. */
export const WHOLE_REGION = "";

/**
 * Each kind is ordered and lifted by itself, so a host that boots never lifts its operator's drain.
 *
 *   drain        of a worker, or of the region
 *   shutdown     the drain that a host orders for itself; `detail` is its node
 *   removal      `detail` lists the nodes that had the worker's name, with commas
 *   transfer     the worker is about to join another region, so its machines stay listed after its agent has stopped; `detail` lists its nodes
 *   auto-remove  of the region: `detail` is the number of seconds that a worker may stay away
 *
 * These are about one node of the worker. Earlier releases pass them on, and ignore them.
 *
 *   tenure       `atMs` is when it got the name, and `detail` lists when it took the name over from another host
 *   absence      `detail` is an `AbsenceRecord`
 *   clearing     an operator has removed it, and it has yet to delete the rows that only it knows of
 */
export type OrderKind =
  | "drain"
  | "shutdown"
  | "removal"
  | "transfer"
  | "auto-remove"
  | `${"tenure" | "absence" | "clearing"}/${string}`;

/** An operator has this long to bring a worker into its new region. */
const TRANSFER_MS_MAX = 3_600_000;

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

/** An order from a clock that is far ahead holds no longer than any other. */
export function isInTransfer({ transfer }: Orders, node: string, wallMs: number): boolean {
  return transfer?.detail.split(",").includes(node) === true && Math.abs(wallMs - transfer.atMs) < TRANSFER_MS_MAX;
}
