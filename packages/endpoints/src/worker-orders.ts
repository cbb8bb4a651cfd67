/**
 * Defines the administrative state of a region's workers, such as drains and removals, and derives its effect on their
 * machines. Each entry is called an "order", after the replicated table `_patina_orders` that holds it. Operators write
 * some orders, and hosts write others themselves.
 *
 * Orders are filed under a worker's name, such as `iad-3`. Several hosts can have had that name, each with its own node
 * id. For example, a drained worker has the orders `{ drain: { detail: undefined, atMs } }`.
 */
import type { Exclusion } from "./out.ts";

/** Orders for the whole region have this in place of a worker's name. */
export const WHOLE_REGION = "";

/** How long a host has been away, and how far its automatic removal has progressed. */
export interface AbsenceRecord {
  readonly awayMs: number;
  readonly isRemoved?: true;
  /**
   * Set once the removed host's machine rows have been deleted. It is the region's generation at that time. If it has
   * changed since, the rows may be back.
   */
  readonly droppedIn?: number;
}

/**
 * The kinds of order, each with the type of its details. Each kind is set and cleared separately, so a host that boots
 * never clears an operator's drain. The last four kinds apply to one node, and end in its id, as in `absence/0a1b`.
 */
export interface OrderDetails {
  /** An operator has drained the worker or the whole region. */
  readonly drain: undefined;
  /** A host has drained itself to shut down. The detail is its node id, which earlier releases leave empty. */
  readonly shutdown: string;
  /** An operator has removed the worker. The detail lists the nodes that had its name. */
  readonly removal: readonly string[];
  /** The worker's nodes are about to join another region, so its machines stay listed after its agent has stopped. */
  readonly transfer: readonly string[];
  /** A setting of the region: how many seconds a worker may stay away before it is removed. */
  readonly "auto-remove": number;
  /** A setting of the cluster: the apps that match this pattern are local. */
  readonly [localApp: `local-app/${string}`]: undefined;
  /** The region is new, and has yet to get the routers' local apps. */
  readonly "local-apps-awaited": undefined;
  /**
   * The times at which the node took the name over from another host. The order's `atMs` is when it first got the name.
   */
  readonly [tenure: `tenure/${string}`]: readonly number[];
  readonly [absence: `absence/${string}`]: AbsenceRecord;
  /** An operator has removed the node, which has yet to delete the rows that only it knows of. */
  readonly [clearing: `clearing/${string}`]: undefined;
  /** An operator has told the node to take over the rows of former hosts, and it has yet to rewrite them. */
  readonly [adoption: `adoption/${string}`]: undefined;
}

export type OrderKind = keyof OrderDetails;

/** An operator has this long to bring a worker into its new region. */
const TRANSFER_MS_MAX = 3_600_000;

/** The orders that are in force for one worker. */
export type Orders = { readonly [Kind in OrderKind]?: { readonly detail: OrderDetails[Kind]; readonly atMs: number } };

/**
 * Returns why the orders exclude a worker's machines, if they do. `nodes` are the nodes with the worker's name. A
 * removal does not apply to a new host with that name, which autoscaling may start at any time.
 */
export function administrativeExclusion(orders: Orders, nodes: readonly string[]): Exclusion | undefined {
  const { removal, drain, shutdown } = orders;
  if (removal !== undefined && nodes.every((node) => removedNodes(orders).includes(node))) return "removed";
  if (drain !== undefined) return "drained";
  return shutdown === undefined ? undefined : "shut-down";
}

export function removedNodes({ removal }: Orders): readonly string[] {
  return removal?.detail ?? [];
}

/**
 * Returns the removed nodes that have a replacement. For example, if node A was removed as `iad-3`, and node B now has
 * that name, A is returned, because it no longer represents `iad-3`. `workers` maps each node to its worker name.
 */
export function replacedNodes(workers: ReadonlyMap<string, string>, ordersOf: (worker: string) => Orders): Set<string> {
  const isRemoved = (node: string, worker: string): boolean => removedNodes(ordersOf(worker)).includes(node);
  const namesInUse = new Set<string>();
  for (const [node, worker] of workers) if (!isRemoved(node, worker)) namesInUse.add(worker);
  const replaced = new Set<string>();
  for (const [node, worker] of workers) if (isRemoved(node, worker) && namesInUse.has(worker)) replaced.add(node);
  return replaced;
}

/**
 * Whether the node is moving to another region. The time limit applies in both directions, so that an order written by
 * a clock that is far ahead does not last indefinitely.
 */
export function isInTransfer({ transfer }: Orders, node: string, wallMs: number): boolean {
  return transfer?.detail.includes(node) === true && Math.abs(wallMs - transfer.atMs) < TRANSFER_MS_MAX;
}
