/** Questions about the versions that a store holds. */
import {
  heldVersions,
  holdAlso,
  type Holding,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type OriginId,
} from "@patina/base";
import type { StorePort } from "../ports.js";

/** The held versions without those in quarantine, whose rows are missing. */
export function appliedIn(store: StorePort): Holdings {
  const holdings = new Map<OriginId, Holding>();
  for (const [origin, holding] of store.holdings()) {
    const applied = heldVersions(holding).subtract(store.quarantinedIn(origin));
    if (!applied.isEmpty) holdings.set(origin, holdAlso(NO_HOLDING, applied));
  }
  return holdings;
}

/** Per origin with a missing dependency, the version up to which all are needed. */
export function missingDependencies(store: StorePort): (readonly [OriginId, number])[] {
  if (store.isComplete) return [];
  const holdings = store.holdings();
  return [...store.dependencies()].filter(([origin, head]) => !holdsUpTo(holdings.get(origin) ?? NO_HOLDING, head));
}
