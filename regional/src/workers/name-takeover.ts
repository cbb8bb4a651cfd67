/**
 * Computes the writes with which this host takes over its worker name from another host, for `OwnName`. For example,
 * the old `iad-2` drains itself and shuts down, and a new `iad-2` starts. The new host clears that drain, evicts the
 * old agent, and records the time of its takeover.
 *
 * These records are "orders", replicated administrative rows about a worker. The order `tenure/NODE` says when a host
 * got the name (`atMs`), and lists the times of its takeovers (`detail`). The two differ: a host that starts as
 * `iad-2` at 10:00 has the name from then on, but takes it over only at 10:05, when the older `iad-2` stops.
 */
import type { RowWrite } from "@patina/base";
import { holderAt, withTakeover } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";

/** The naming time of a host that has no `tenure` record. */
const SINCE_THE_BEGINNING_MS = 0;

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
  const kind = `tenure/${nodeId}` as const;
  const gotNameAtMs = database.orders.of(worker)[kind]?.atMs ?? SINCE_THE_BEGINNING_MS;
  // This is the host with the latest takeover, or else the oldest.
  const latestHolder = holderAt(hosts, Infinity);
  const isTakingOver = latestHolder !== ownHost && mayTakeOver(context);
  const otherNodes = hosts.flatMap((host) => (host === ownHost ? [] : host.nodes));
  const writes = writesToEndShutdown(context, otherNodes, gotNameAtMs);
  // The new `tenure` order keeps its naming time, and adds `nowMs` to its list of takeovers.
  if (isTakingOver) writes.push(database.orders.ordering(worker, kind, gotNameAtMs, withTakeover(ownHost, nowMs)));
  return writes;
}

/**
 * An older host prevents a takeover while its agent may be running. An agent that is known to have stopped does not,
 * even if it is only restarting, because a row that is handed to this name in the meantime is meant for this host.
 */
function mayTakeOver({ daemon: { database, nodeId }, workers, worker, runningDuplicates }: TakeoverContext): boolean {
  const { olderNodes } = workers;
  // An `awaited` host has not been heard from yet, and is still within its grace period.
  const mayRun = (node: string): boolean => runningDuplicates.includes(node) || workers.stateOf(node) === "awaited";
  if (olderNodes.some(mayRun)) return false;
  // A repeated takeover requires a record that the older hosts are gone. Two hosts that can reach the region, but not
  // each other, would otherwise pass the name back and forth.
  const isGone = (node: string): boolean =>
    database.members.departure(node) !== undefined || !database.members.roster().includes(node);
  const earlierTakeovers = database.orders.of(worker)[`tenure/${nodeId}`]?.detail ?? [];
  return earlierTakeovers.length === 0 || olderNodes.every(isGone);
}

/**
 * If another host with this name has shut down, returns the writes that clear its drain and evict it. The drain must
 * not apply to this host, and nobody needs to wait for the other agent to restart.
 */
function writesToEndShutdown(context: TakeoverContext, otherNodes: readonly string[], gotNameAtMs: number): RowWrite[] {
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
  return [orders.lifting(worker, "shutdown", daemon.now().wallMs), ...evictions];
}
