/**
 * Runs on a host that replaces another host with the same worker name, such as `iad-2`. When the old host shut down, it
 * drained itself by writing a `shutdown` record for `iad-2`, which now keeps traffic from this host too. This host
 * therefore clears the record. It also evicts the old host from the region's members, so that nobody waits for that
 * host to restart.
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
export function shutdownCleanupWrites(daemon: Pick<HostAgent, "database" | "now">, name: SharedName): RowWrite[] {
  const { orders: adminRecords, members } = daemon.database;
  const { shutdown } = adminRecords.of(name.worker);
  if (shutdown === undefined) return [];
  const nodes = othersThatShutDown(name, { node: shutdown.detail, atMs: shutdown.atMs });
  if (nodes.length === 0) return [];
  const evictions = nodes.flatMap((node) => members.eviction(node) ?? []);
  const clearDrain = adminRecords.buildCancellation(name.worker, "shutdown", daemon.now().wallMs);
  return [clearDrain, ...evictions];
}

function othersThatShutDown(
  { otherNodes, gotNameAtMs }: SharedName,
  shutdown: { readonly node: string; readonly atMs: number },
): readonly string[] {
  if (shutdown.node !== "") return otherNodes.filter((node) => node === shutdown.node);
  // A record from an earlier release names no node. If this host got the name only later, another host wrote it.
  return shutdown.atMs < gotNameAtMs ? otherNodes : [];
}
