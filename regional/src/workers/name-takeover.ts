/**
 * Computes the writes with which this host takes over its worker name from another host. For example:
 *
 *   10:00   A new host starts with the name `iad-2`, while the old `iad-2` is still running.
 *   10:05   The old host drains itself and shuts down. The new host clears that drain, evicts the old agent, and
 *           records that it has taken over.
 *
 * Drains and takeovers are stored in `database.orders`, the replicated administrative records about each worker.
 */
import type { RowWrite } from "@patina/base";
import { holderAt, withTakeover } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";

interface TakeoverContext {
  readonly daemon: Pick<HostAgent, "database" | "nodeId" | "now">;
  readonly workers: Workers;
  readonly worker: string;
  /** All hosts that have had the name, each with its node ids. */
  readonly hosts: ReturnType<HostAgent["database"]["workerRows"]["hosts"]>;
  /** The other reachable nodes that have the name. */
  readonly runningDuplicates: readonly string[];
}

export function takeoverWrites(context: TakeoverContext, nowMs: number): RowWrite[] {
  const { worker, hosts } = context;
  const { database, nodeId } = context.daemon;
  const ownHost = hosts.find(({ nodes }) => nodes.includes(nodeId));
  if (ownHost === undefined) return [];
  const { gotNameAtMs } = ownTenure(context);
  const otherNodes = hosts.flatMap((host) => (host === ownHost ? [] : host.nodes));
  // Several hosts can use a name, but only one holds it: the host with the latest takeover, or else the oldest.
  const alreadyHoldsName = holderAt(hosts, Infinity) === ownHost;
  const isTakingOver = !alreadyHoldsName && mayTakeOver(context);
  const cleanupWrites = shutdownCleanup(context, otherNodes, gotNameAtMs);
  if (!isTakingOver) return cleanupWrites;

  // A host's `tenure` record has the time when it got the name (10:00 above), and the times of its takeovers (10:05).
  const takeoverTimes = withTakeover(ownHost, nowMs);
  const tenureWrite = database.orders.ordering(worker, `tenure/${nodeId}` as const, gotNameAtMs, takeoverTimes);
  return [...cleanupWrites, tenureWrite];
}

/** Reads this host's `tenure` record. Without one, the host has always had the name. */
function ownTenure({ daemon, worker }: TakeoverContext): { gotNameAtMs: number; hasTakenOverBefore: boolean } {
  const tenure = daemon.database.orders.of(worker)[`tenure/${daemon.nodeId}`];
  const takeoverTimes = tenure?.detail ?? [];
  return { gotNameAtMs: tenure?.atMs ?? 0, hasTakenOverBefore: takeoverTimes.length > 0 };
}

/**
 * This host may take over once the agents of all hosts that got the name earlier have stopped. Even a restart counts,
 * because a machine that is assigned to the name in the meantime is meant for this host.
 */
function mayTakeOver(context: TakeoverContext): boolean {
  const { workers, runningDuplicates } = context;
  const { database } = context.daemon;
  const { olderNodes } = workers;
  // An `awaited` host has not been heard from yet, and is still within its grace period.
  const mayRun = (node: string): boolean => runningDuplicates.includes(node) || workers.stateOf(node) === "awaited";
  if (olderNodes.some(mayRun)) return false;
  if (!ownTenure(context).hasTakenOverBefore) return true;
  // A repeated takeover requires a record that the older hosts are gone. Two hosts that can reach the region, but not
  // each other, would otherwise pass the name back and forth.
  const isGone = (node: string): boolean =>
    database.members.departure(node) !== undefined || !database.members.roster().includes(node);
  return olderNodes.every(isGone);
}

/**
 * If another host with this name has shut down, returns the writes that clear its drain and evict it. The drain must
 * not apply to this host, and nobody needs to wait for the other agent to restart.
 */
function shutdownCleanup(context: TakeoverContext, otherNodes: readonly string[], gotNameAtMs: number): RowWrite[] {
  const { daemon, worker, runningDuplicates } = context;
  const { orders, members } = daemon.database;
  const { shutdown } = orders.of(worker);
  if (shutdown === undefined || runningDuplicates.length > 0) return [];
  // A shutdown record from an earlier release does not say which node shut down. If it predates this host's use of the
  // name, it cannot be this host's, and is applied to all the others.
  const { detail: recordedNode, atMs: shutdownMs } = shutdown;
  const predatesThisHost = shutdownMs < gotNameAtMs;
  const shutDownNodes = otherNodes.filter((node) => (recordedNode === "" ? predatesThisHost : node === recordedNode));
  if (shutDownNodes.length === 0) return [];
  const evictions = shutDownNodes.flatMap((node) => members.eviction(node) ?? []);
  const clearDrain = orders.lifting(worker, "shutdown", daemon.now().wallMs);
  return [clearDrain, ...evictions];
}
