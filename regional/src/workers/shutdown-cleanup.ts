/**
 * A host that shuts down drains itself, by writing a `shutdown` record under its worker name. If this host has the same
 * name, that drain must not apply to it, and nobody needs to wait for the other host to restart.
 */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";

interface SharedName {
  readonly worker: string;
  /** The node ids of the other hosts that have had the name. The caller ensures that none is reachable. */
  readonly otherNodes: readonly string[];
  /** When this host got the name. */
  readonly gotNameAtMs: number;
}

/** If another host wrote such a record, returns the writes that clear it and evict that host. */
export function shutdownCleanup(daemon: Pick<HostAgent, "database" | "now">, name: SharedName): RowWrite[] {
  const { orders: adminRecords, members } = daemon.database;
  const { shutdown } = adminRecords.of(name.worker);
  if (shutdown === undefined) return [];
  const nodes = othersThatShutDown(name, { node: shutdown.detail, atMs: shutdown.atMs });
  if (nodes.length === 0) return [];
  const evictions = nodes.flatMap((node) => members.eviction(node) ?? []);
  const clearDrain = adminRecords.lifting(name.worker, "shutdown", daemon.now().wallMs);
  return [clearDrain, ...evictions];
}

function othersThatShutDown(
  { otherNodes, gotNameAtMs }: SharedName,
  shutdown: { readonly node: string; readonly atMs: number },
): readonly string[] {
  if (shutdown.node !== "") return otherNodes.filter((node) => node === shutdown.node);
  // A record from an earlier release names no node. If it predates this host's use of the name, it is the others'.
  return shutdown.atMs < gotNameAtMs ? otherNodes : [];
}
