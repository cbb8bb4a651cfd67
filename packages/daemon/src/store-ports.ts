/** What the HTTP API reads straight from the store. */
import type { AgentPort, OwnersPort } from "@patina/api";
import type { SqliteStore } from "@patina/database";

export function ownersPort(store: SqliteStore): OwnersPort {
  return {
    worker: store.owners.self.worker,
    ownership: (table, key) => store.ownership(table, key),
    conflicts: () => store.owners.conflicts(),
  };
}

export function digestReport(store: SqliteStore): ReturnType<AgentPort["digest"]> {
  const holdings = [...store.holdings()];
  return {
    digest: store.digest(),
    tables: store.tableDigests(),
    holdings: Object.fromEntries(holdings.map(([origin, { head }]) => [origin, head])),
    gaps: holdings.reduce((sum, [, { gaps }]) => sum + gaps.size, 0),
    hlc: String(store.highWater()),
    quarantined: store.quarantinedCount(),
  };
}
