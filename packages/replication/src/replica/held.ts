/**
 * Small queries about the versions (numbered transactions) that the database holds. A held version is not always
 * applied: if its rows were rejected, it is in quarantine. The database may also have dependencies, which are versions
 * that it needs because a peer omitted rows that those versions had overwritten.
 */
import {
  type Change,
  heldVersions,
  holds,
  holdAlso,
  type Holding,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type OriginId,
} from "@patina/base";
import type { StorePort } from "../ports.js";

/** The held versions, except those in quarantine. */
export function appliedIn(store: StorePort): Holdings {
  const holdings = new Map<OriginId, Holding>();
  for (const [origin, holding] of store.holdings()) {
    const quarantined = store.quarantinedIn(origin);
    const applied = quarantined.isEmpty ? holding : holdAlso(NO_HOLDING, heldVersions(holding).subtract(quarantined));
    if (applied.head > 0) holdings.set(origin, applied);
  }
  return holdings;
}

export function isApplied(store: StorePort, { origin, version }: Change): boolean {
  return holds(store.held.get(origin), version) && !store.quarantinedIn(origin).has(version);
}

/** Lists each origin (writer) that has a missing dependency, with the latest version that is needed. */
export function missingDependencies(store: StorePort): (readonly [OriginId, number])[] {
  if (store.isComplete) return [];
  return [...store.dependencies()].filter(([origin, head]) => !holdsUpTo(store.held.get(origin) ?? NO_HOLDING, head));
}
