/**
 * Small queries about the versions (numbered transactions) that the database holds. A held version is not always
 * applied: if its rows were rejected, it is in quarantine. The database may also have dependencies, which are versions
 * that it needs because a peer omitted rows that those versions had overwritten.
 */
import {
  type Change,
  heldVersions,
  holds,
  withVersions,
  type Holding,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type OriginId,
} from "@patina/base";
import type { DatabasePort } from "../ports.js";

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

/** Lists each origin (writer) that has a missing dependency, with the latest version that is needed. */
export function missingDependencies(database: DatabasePort): (readonly [OriginId, number])[] {
  if (database.isComplete) return [];
  return [...database.dependencies()].filter(
    ([origin, head]) => !holdsUpTo(database.held.get(origin) ?? NO_HOLDING, head),
  );
}
