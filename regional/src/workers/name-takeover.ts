/**
 * Computes the writes with which a replacement host takes over a worker name. Several hosts may be configured with the
 * same name, but only one is its holder: the host that took over last, or else the oldest. For example:
 *
 *   10:00   This host starts with the name `iad-2`. The old `iad-2` is still running, and remains the holder.
 *   10:05   The old host shuts down. This host records its takeover, and so becomes the holder.
 */
import type { RowWrite } from "@patina/base";
import { holderAt, withTakeover } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { shutdownCleanupWrites } from "./shutdown-cleanup.js";

interface TakeoverContext {
  readonly daemon: Pick<HostAgent, "database" | "nodeId" | "now">;
  readonly workers: Workers;
  readonly worker: string;
  /** All hosts that have used the name, including this one. A host's `nodes` are the ids that its agent has had. */
  readonly hosts: ReturnType<HostAgent["database"]["workerRows"]["hosts"]>;
  /** The node ids of the other hosts with this name that are reachable now. */
  readonly runningDuplicates: readonly string[];
}

/** Returns the writes that are due now: the clean-up after another host's shutdown, and the takeover itself. */
export function takeoverWrites(context: TakeoverContext, nowMs: number): RowWrite[] {
  const { daemon, worker, hosts, runningDuplicates } = context;
  const ownHost = hosts.find(({ nodes }) => nodes.includes(daemon.nodeId));
  if (ownHost === undefined) return [];
  const { gotNameAtMs, hasTakenOverBefore } = readTenure(context);

  // 1. When the old host shuts down, it drains the name `iad-2`, which would keep traffic from this host too. Once no
  // other host with the name is running, `cleanup` clears that drain and evicts the old host. The clean-up does not
  // depend on a takeover, so every return below includes it.
  const otherNodes = hosts.filter((host) => host !== ownHost).flatMap(({ nodes }) => nodes);
  const cleanup =
    runningDuplicates.length === 0 ? shutdownCleanupWrites(daemon, { worker, otherNodes, gotNameAtMs }) : [];

  // 2. Take over, unless this host is already the holder or has to wait.
  const latestHolder = holderAt(hosts, Infinity); // The holder after all recorded takeovers.
  if (latestHolder === ownHost) return cleanup;
  // Wait while an older host may be running. Do not wait for a stopped host, even if it is only restarting: a row that
  // is assigned to the name in the meantime is meant for this host.
  if (mayOlderHostBeRunning(context)) return cleanup;
  // Before taking over a second time, also wait until the region has recorded the older hosts as gone. Two hosts that
  // can reach the region, but not each other, would otherwise pass the name back and forth.
  if (hasTakenOverBefore && !areOlderHostsRecordedAsGone(context)) return cleanup;

  const takeoverTimes = withTakeover(ownHost, nowMs); // Appends the present time.
  return [...cleanup, tenureWrite(context, gotNameAtMs, takeoverTimes)];
}

/** Reads this host's `tenure` record: when the host got the name (10:00 above), and whether it took over (10:05). */
function readTenure({ daemon, worker }: TakeoverContext): { gotNameAtMs: number; hasTakenOverBefore: boolean } {
  const tenure = daemon.database.orders.of(worker)[`tenure/${daemon.nodeId}`];
  const gotNameAtMs = tenure?.atMs ?? 0; // Without a record, the host has always had the name.
  const takeoverTimes = tenure?.detail ?? [];
  return { gotNameAtMs, hasTakenOverBefore: takeoverTimes.length > 0 };
}

/** Builds the write for the `tenure` record, which is stored among the worker's administrative records (`orders`). */
function tenureWrite({ daemon, worker }: TakeoverContext, gotNameAtMs: number, takeoverTimes: number[]): RowWrite {
  return daemon.database.orders.buildWrite(worker, `tenure/${daemon.nodeId}` as const, gotNameAtMs, takeoverTimes);
}

/**
 * Whether a host that got the name before this host is reachable or `awaited`. An awaited host has not been heard from
 * yet, but is still within its grace period.
 */
function mayOlderHostBeRunning({ workers, runningDuplicates }: TakeoverContext): boolean {
  return workers.olderNodes.some((node) => runningDuplicates.includes(node) || workers.stateOf(node) === "awaited");
}

function areOlderHostsRecordedAsGone({ daemon, workers }: TakeoverContext): boolean {
  const { members } = daemon.database;
  return workers.olderNodes.every((node) => members.departure(node) !== undefined || !members.roster().includes(node));
}
