/**
 * Computes what an agent still has to write to claim its worker name, such as `iad-2`. It first records the name. If an
 * older host has the same name, the agent later records that it has taken over from that host.
 */
import { hlcToMs, type RowWrite, safeWallMsOf } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { nameWrites } from "./name-record.js";
import { takeoverWrites } from "./name-takeover.js";

export interface NameContext {
  readonly daemon: Pick<HostAgent, "database" | "nodeId" | "now" | "write" | "hasSynced" | "log">;
  /** The state of all workers in the region. */
  readonly workers: Workers;
  /** This agent's worker name. */
  readonly name: string;
}

export function dueNameWrites(context: NameContext): RowWrite[] {
  const { daemon, workers, name } = context;
  const { database, nodeId } = daemon;
  // Use a time after every row in the replica, even if this host's clock is behind.
  const nowMs = Math.max(Math.floor(safeWallMsOf(daemon.now())), hlcToMs(database.highWater()) + 1);
  const writes = nameWrites(daemon, workers, name, nowMs);
  if (writes !== "already-recorded") return writes;

  const hosts = database.workerRows.hosts(name);
  if (hosts.length === 1) return []; // No other host has had the name.
  // A removed host never takes over, or two removed hosts would take the name from each other for ever.
  if (workers.stateOf(nodeId) === "removed") return [];
  const runningDuplicates = otherRunningNodesWithName(context);
  return takeoverWrites({ daemon, workers, worker: name, hosts, runningDuplicates }, nowMs);
}

export function otherRunningNodesWithName({ daemon, workers, name }: NameContext): string[] {
  return workers.reachableNodesOf(name).filter((node) => node !== daemon.nodeId);
}
