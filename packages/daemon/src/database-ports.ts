/**
 * Adapts the database for the API routes that only report its state: who owns a row, and the replica's digest. The
 * digest is a fingerprint of all rows, which `patina verify` compares between agents. Routes get these narrow
 * interfaces (_ports_) because they may not use the database directly.
 */
import type { AgentPort, OwnersPort } from "@patina/api";
import type { ReplicatedDatabase } from "@patina/database";

export function ownersPort(database: ReplicatedDatabase): OwnersPort {
  return {
    worker: database.owners.self.worker,
    ownership: (table, key) => database.ownership(table, key),
    conflicts: () => database.owners.conflicts(),
  };
}

/** Reports the digest, together with the latest version that the replica has from each writer (`holdings`). */
export function digestReport(database: ReplicatedDatabase): ReturnType<AgentPort["digest"]> {
  const holdings = [...database.holdings()];
  return {
    digest: database.digest(),
    tables: database.tableDigests(),
    holdings: Object.fromEntries(holdings.map(([origin, { head }]) => [origin, head])),
    gaps: holdings.reduce((sum, [, { gaps }]) => sum + gaps.size, 0),
    hlc: String(database.highWater()),
    quarantined: database.quarantinedCount(),
  };
}
