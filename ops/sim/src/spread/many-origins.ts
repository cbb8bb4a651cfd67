/** Agents on real databases that know many origins, on a network in virtual time. */
import { type AgentConfig, defaultAgentConfig } from "@patina/replication";
import { cluster, idOf, type ModelDatabase, Net, originOf } from "@patina/replication/testing";
import { Ranges } from "@patina/base";
import { encodeFrame } from "@patina/gossip";
import { ReplicatedDatabase } from "@patina/database";

export const SIZES = [100, 20_000] as const;

/** The search for forgettable deletions is left out. It takes a fixed share of the time, which a test of its own checks. */
const WITHOUT_SEARCH: AgentConfig = { ...defaultAgentConfig, restPerOriginMs: 1e9 };

/** A database that holds 60,000 versions of so many former hosts, and has forgotten a deletion of each. */
export function openAmong(path: string, node: number, formerHosts: number): ReplicatedDatabase {
  const database = new ReplicatedDatabase({
    path,
    cluster,
    node: idOf(node),
    newDbId: () => "a".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, value TEXT);",
  });
  if (formerHosts === 0) return database;
  const origins = Array.from({ length: formerHosts }, (_, n) => originOf(1000 + n));
  const heads = new Map(origins.map((origin) => [origin, 1]));
  const held = new Map(origins.map((origin) => [origin, Ranges.of(1, 60_000 / formerHosts)]));
  database.merges.finish(held, { heads, horizon: 1n, settled: heads });
  return database;
}

export function netOf(stores: readonly ReplicatedDatabase[], config = WITHOUT_SEARCH): Net {
  const net = new Net();
  net.config = config;
  // The network uses nothing of a model beyond the store's port.
  stores.forEach((database, n) => net.add(n + 1, database as unknown as ModelDatabase));
  return net;
}

export function bytesIn(frames: Net["frames"]): number {
  return frames.reduce((sum, { frame }) => sum + encodeFrame(frame).length, 0);
}
