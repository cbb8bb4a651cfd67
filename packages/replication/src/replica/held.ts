/**
 * Small queries about the versions that the database holds. A held version is not always applied: if its rows were
 * rejected, it is in quarantine.
 */
import {
  type Change,
  heldVersions,
  type Holding,
  type Holdings,
  holds,
  holdsUpTo,
  NO_HOLDING,
  type OriginId,
  withVersions,
} from "@patina/base";
import type { DatabasePort } from "../ports.ts";

/** The held versions, except those in quarantine. */
export function appliedHoldings(database: DatabasePort): Holdings {
  const holdings = new Map<OriginId, Holding>();
  for (const [origin, holding] of database.holdings()) {
    const quarantined = database.quarantinedIn(origin);
    const applied = quarantined.isEmpty
      ? holding
      : withVersions(NO_HOLDING, heldVersions(holding).subtract(quarantined));
    if (applied.head > 0) holdings.set(origin, applied);
  }
  return holdings;
}

/** The highest version of a writer that the database holds, or 0 if it holds none. */
export function latestVersion(database: DatabasePort, origin: OriginId): number {
  return database.held.get(origin)?.head ?? 0;
}

export function isApplied(database: DatabasePort, { origin, version }: Change): boolean {
  return holds(database.held.get(origin), version) && !database.quarantinedIn(origin).has(version);
}

/** Lists each origin that has a missing dependency, with the latest version that is needed. */
export function missingDependencies(database: DatabasePort): (readonly [OriginId, number])[] {
  if (database.isComplete) return [];
  return [...database.dependencies()].filter(
    ([origin, head]) => !holdsUpTo(database.held.get(origin) ?? NO_HOLDING, head),
  );
}
