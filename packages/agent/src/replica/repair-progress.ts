/**
 * What the repair of a lost writer has merged so far, whose rows it still needs, and which versions count as held
 * afterwards. `lost-writer-repair.ts` defines the terms.
 */
import {
  heldVersions,
  holdAlso,
  type Holding,
  type Holdings,
  holdsUpTo,
  NO_HOLDING,
  type NodeId,
  type OriginId,
  originNode,
  Ranges,
  VERSION_MAX,
} from "@patina/base";
import type { SnapshotPiece } from "@patina/gossip";
import type { StorePort } from "../ports.js";

export interface RepairProgress {
  /**
   * All origins known to be lost when the repair began, so that each peer whose rows count knows them, too. Our rows
   * depend on some of them. Merged rows may add dependencies on others, so all are resolved at once: otherwise members
   * would pass them to each other for ever.
   */
  readonly lostOrigins: ReadonlySet<OriginId>;
  readonly roster: readonly NodeId[];
  /** The versions held and applied here when the repair began. */
  readonly held: Holdings;
  /** Origins with rows that could not be merged. Dependencies on them remain. */
  readonly unmerged: Set<OriginId>;
  readonly merged: Set<NodeId>;
  /** Peers that lack a dependency, or a version held here. */
  readonly incomplete: Set<NodeId>;
  /** Per lost origin, the versions that any merged peer holds. */
  readonly heldByMerged: Map<OriginId, Ranges>;
}

/**
 * Starts a repair. Undefined while a missing dependency can still arrive. With it comes everything that the peers
 * behind our rows knew, for example that an origin has ended.
 */
export function startRepair(unresolvable: readonly OriginId[], store: StorePort): RepairProgress | undefined {
  const holdings = store.holdings();
  const roster = store.members.roster();
  const self = originNode(store.origin);
  if (!roster.includes(self)) return undefined;
  // A member that has just joined knows only itself until it hears of the others.
  const isAlone = roster.every((node) => node === self);
  for (const [origin, head] of store.dependencies()) {
    const isHeldOrLost = unresolvable.includes(origin) || holdsUpTo(holdings.get(origin) ?? NO_HOLDING, head);
    if (!isHeldOrLost && (isAlone || roster.includes(originNode(origin)))) return undefined; // Versions of a node that is not enlisted may never arrive.
  }
  // Versions that could not be applied are missing from every peer's rows, too.
  const held = new Map<OriginId, Holding>();
  for (const [origin, { head, gaps }] of holdings) {
    held.set(origin, { head, gaps: gaps.union(store.quarantinedIn(origin)) });
  }
  const lostOrigins = new Set([
    ...unresolvable,
    ...[...store.dependencies().keys()].filter((origin) => store.unresolvable.hasEnded(origin)),
  ]);
  return {
    lostOrigins,
    roster,
    held,
    unmerged: new Set(),
    merged: new Set(),
    incomplete: new Set(),
    heldByMerged: new Map(),
  };
}

/**
 * Whether the peer is complete. Undefined if its rows cannot count at all, because it lacks something that is known
 * here, or still waits for the lost versions.
 */
export function isCompleteCopy(
  { held, lostOrigins }: RepairProgress,
  { holdings, dependencies }: SnapshotPiece,
  store: StorePort,
): boolean | undefined {
  let isComplete = true;
  for (const [origin, head] of dependencies) {
    // Peers report versions that no member can apply as missing. Some may have arrived since the repair began.
    const theirs = holdAlso(holdings.get(origin) ?? NO_HOLDING, store.quarantinedIn(origin));
    if (holdsUpTo(theirs, head)) continue;
    if (lostOrigins.has(origin) && head !== VERSION_MAX) return undefined;
    isComplete = false;
  }
  for (const [origin, holding] of held) {
    const lacking = heldVersions(holding).subtract(heldVersions(holdings.get(origin) ?? NO_HOLDING));
    const [first] = lacking.spans[0] ?? [];
    if (first === undefined) continue;
    // Versions of a lost origin after a gap cannot be passed on until the gap is marked as held.
    if (!lostOrigins.has(origin) || first < (holding.gaps.spans[0]?.[0] ?? Infinity)) return undefined;
    isComplete = false;
  }
  return isComplete;
}

/** Records that all rows of the peer were merged. `held` is what it held when its first piece was read. */
export function noteMerged({ lostOrigins, merged, heldByMerged }: RepairProgress, peer: NodeId, held: Holdings): void {
  merged.add(peer);
  for (const origin of lostOrigins) {
    const theirs = heldVersions(held.get(origin) ?? NO_HOLDING);
    heldByMerged.set(origin, theirs.union(heldByMerged.get(origin) ?? Ranges.empty));
  }
}

/** Whether this repair resolves the dependencies on an origin. */
export function canResolve({ lostOrigins, unmerged }: RepairProgress, origin: OriginId): boolean {
  return lostOrigins.has(origin) && !unmerged.has(origin);
}

export function areAllMerged({ roster, merged }: RepairProgress, self: NodeId): boolean {
  return roster.every((node) => node === self || merged.has(node));
}

/** Whether one peer held everything that was seen here of these lost origins. */
export function holdsAllOf(origins: readonly OriginId[], held: Holdings, store: StorePort): boolean {
  return origins.every((origin) => {
    const theirs = heldVersions(held.get(origin) ?? NO_HOLDING);
    return seenHere(origin, store).subtract(theirs).isEmpty;
  });
}

/**
 * The versions of a lost origin to mark as held after the repair: all up to the highest one seen here or at the merged
 * peers. No member has the gaps among them.
 */
export function versionsToMark(origin: OriginId, heldByPeers: Ranges, store: StorePort): Ranges {
  const seen = seenHere(origin, store).union(heldByPeers);
  const held = heldVersions(store.holdings().get(origin) ?? NO_HOLDING);
  return Ranges.of(1, seen.spans.at(-1)?.[1] ?? 0).subtract(held);
}

/** Whether both lists have the same items, in any order. */
export function isSame<T>(a: readonly T[], b: readonly T[]): boolean {
  return a.length === b.length && a.every((it) => b.includes(it));
}

function seenHere(origin: OriginId, store: StorePort): Ranges {
  return heldVersions(store.holdings().get(origin) ?? NO_HOLDING).union(store.unresolvable.joined(origin));
}
