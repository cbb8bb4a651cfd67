/**
 * Decides how the rule for local apps reaches a growing fleet's new clusters. The first routers take it from the region
 * that ran standalone, and each new region takes it from the routers. A cluster records that transfer, which never
 * happens again, so afterwards neither tier can change the other's rule.
 */

/** What a router knows about one region that ran before the fleet had routers. */
export interface EarlierRegion {
  /** The transfer from that region is recorded. */
  readonly isTransferred: boolean;
  readonly isInIndex: boolean;
}

/**
 * Whether the routers still need that region's rule. If they already knew the region under 0.7.0, and have a record, an
 * operator has given them the rule.
 */
export function awaitsRuleOf({ isTransferred, isInIndex }: EarlierRegion, hasRecord: boolean): boolean {
  return !isTransferred && !(isInIndex && hasRecord);
}

/** What a router responds when a region asks for its local apps. */
export interface RoutersRule {
  readonly patterns: readonly string[];
  /** Undefined at a router of 0.7.0. */
  readonly inheritable?: boolean | undefined;
}

/** A router of 0.7.0 cannot say that its list is meant to be empty, and may have a peer that is awaiting the rule. */
export function isInheritable({ patterns, inheritable }: RoutersRule): boolean {
  return inheritable ?? patterns.length > 0;
}

/**
 * Whether a region that has recorded nothing about the routers is meeting them for the first time. A heartbeat that is
 * older than the agent's data came from a region that has since started over under the same name.
 */
export function isFirstContact(heartbeatAgeMs: number | undefined, dataAgeMs: number): boolean {
  return heartbeatAgeMs === undefined || heartbeatAgeMs > dataAgeMs;
}
