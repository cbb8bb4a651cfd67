/**
 * Computes the writes with which this host takes over its worker name from another host. For example:
 *
 *   10:00   A new host starts with the name `iad-2`, while the old `iad-2` is still running.
 *   10:05   The old host drains itself and shuts down. The new host clears that drain, evicts the old agent, and
 *           records that it has taken over.
 *
 * From 10:00, both hosts _have_ the name, but only one _holds_ it: the one that took over last, or else the oldest.
 */
import type { RowWrite } from "@patina/base";
import { holderAt, withTakeover } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { shutdownCleanup } from "./shutdown-cleanup.js";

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
  const { daemon, worker, hosts, runningDuplicates } = context;
  const ownHost = hosts.find(({ nodes }) => nodes.includes(daemon.nodeId));
  if (ownHost === undefined) return [];
  const { gotNameAtMs, hasTakenOverBefore } = readTenure(context);

  const otherNodes = hosts.filter((host) => host !== ownHost).flatMap(({ nodes }) => nodes);
  const cleanup = runningDuplicates.length === 0 ? shutdownCleanup(daemon, { worker, otherNodes, gotNameAtMs }) : [];

  const latestHolder = holderAt(hosts, Infinity);
  if (latestHolder === ownHost) return cleanup;
  // A known stop of the older hosts suffices, even a restart: a row assigned to the name meanwhile is meant for us.
  if (mayOlderHostBeRunning(context)) return cleanup;
  // A second takeover needs more proof. Two hosts that can reach the region, but not each other, would otherwise pass
  // the name back and forth.
  if (hasTakenOverBefore && !areOlderHostsRecordedAsGone(context)) return cleanup;

  const takeoverTimes = withTakeover(ownHost, nowMs); // Appends the present time.
  return [...cleanup, tenureWrite(context, gotNameAtMs, takeoverTimes)];
}

/** This host's replicated `tenure` record says when it got the name (10:00 above), and when it took over (10:05). */
function readTenure({ daemon, worker }: TakeoverContext): { gotNameAtMs: number; hasTakenOverBefore: boolean } {
  const tenure = daemon.database.orders.of(worker)[`tenure/${daemon.nodeId}`];
  const gotNameAtMs = tenure?.atMs ?? 0; // Without a record, the host has always had the name.
  const takeoverTimes = tenure?.detail ?? [];
  return { gotNameAtMs, hasTakenOverBefore: takeoverTimes.length > 0 };
}

function tenureWrite({ daemon, worker }: TakeoverContext, gotNameAtMs: number, takeoverTimes: number[]): RowWrite {
  return daemon.database.orders.ordering(worker, `tenure/${daemon.nodeId}` as const, gotNameAtMs, takeoverTimes);
}

/** `olderNodes` got the name before this host. An `awaited` node is not yet heard from, but within its grace period. */
function mayOlderHostBeRunning({ workers, runningDuplicates }: TakeoverContext): boolean {
  return workers.olderNodes.some((node) => runningDuplicates.includes(node) || workers.stateOf(node) === "awaited");
}

function areOlderHostsRecordedAsGone({ daemon, workers }: TakeoverContext): boolean {
  const { members } = daemon.database;
  return workers.olderNodes.every((node) => members.departure(node) !== undefined || !members.roster().includes(node));
}
