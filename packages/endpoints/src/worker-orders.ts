/** What operators and hosts have ordered for a region's workers, and what follows from it. */
import type { Exclusion } from "./out.js";

/** Orders for the whole region have this in place of a worker's name. */
export const WHOLE_REGION = "";

export interface AbsenceRecord {
  readonly awayMs: number;
  readonly isRemoved?: true;
  /** The generation in which the rows were dropped. A restore may have brought them back since. */
  readonly droppedIn?: number;
}

/** Each kind is ordered and lifted by itself, so a host that boots never lifts its operator's drain. The last four are about one node of the worker. */
export interface OrderDetails {
  /** Of a worker, or of the region. */
  readonly drain: undefined;
  /** The drain that a host orders for itself, with its node. Earlier releases leave that empty. */
  readonly shutdown: string;
  /** The nodes that had the worker's name. */
  readonly removal: readonly string[];
  /** The worker's nodes are about to join another region, so its machines stay listed after its agent has stopped. */
  readonly transfer: readonly string[];
  /** Of the region: the seconds that a worker may stay away. */
  readonly "auto-remove": number;
  /** When it took the name over from another host. `atMs` is when it got the name. */
  readonly [tenure: `tenure/${string}`]: readonly number[];
  readonly [absence: `absence/${string}`]: AbsenceRecord;
  /** An operator has removed it, and it has yet to delete the rows that only it knows of. */
  readonly [clearing: `clearing/${string}`]: undefined;
  /** An operator has told it to take over the rows of former hosts, and it has yet to write them. */
  readonly [adoption: `adoption/${string}`]: undefined;
}

export type OrderKind = keyof OrderDetails;

/** An operator has this long to bring a worker into its new region. */
const TRANSFER_MS_MAX = 3_600_000;

/** The orders that are in force for one worker. */
export type Orders = { readonly [Kind in OrderKind]?: { readonly detail: OrderDetails[Kind]; readonly atMs: number } };

/** `nodes` have the worker's name. A removal does not hold for a new host with that name, which autoscaling may start any day. */
export function orderedExclusion(orders: Orders, nodes: readonly string[]): Exclusion | undefined {
  const { removal, drain, shutdown } = orders;
  if (removal !== undefined && nodes.every((node) => removedNodes(orders).includes(node))) return "removed";
  if (drain !== undefined) return "drained";
  return shutdown === undefined ? undefined : "shut-down";
}

export function removedNodes({ removal }: Orders): readonly string[] {
  return removal?.detail ?? [];
}

/** The removed nodes whose names new hosts have taken. They no longer speak for those names. `workers` is by node. */
export function replacedNodes(workers: ReadonlyMap<string, string>, ordersOf: (worker: string) => Orders): Set<string> {
  const isRemoved = ([node, worker]: [string, string]): boolean => removedNodes(ordersOf(worker)).includes(node);
  const taken = new Set([...workers].flatMap((it) => (isRemoved(it) ? [] : it[1])));
  return new Set([...workers].flatMap((it) => (isRemoved(it) && taken.has(it[1]) ? it[0] : [])));
}

/** An order from a clock that is far ahead holds no longer than any other. */
export function isInTransfer({ transfer }: Orders, node: string, wallMs: number): boolean {
  return transfer?.detail.includes(node) === true && Math.abs(wallMs - transfer.atMs) < TRANSFER_MS_MAX;
}
