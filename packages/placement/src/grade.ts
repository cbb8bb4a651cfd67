/**
 * Grades how current a router's knowledge of a region is. A region that answers a lookup is `live`. Otherwise the
 * router goes by the age of the region's last heartbeat: by default `fresh` for 15 seconds, `stale` for up to ten
 * minutes, and then `expired`. Even an expired region is never removed, as in BGP's long-lived graceful restart
 * (RFC 9494).
 */
import type { Now } from "@patina/base";
import type { RouterConfig } from "./config.ts";
import type { Location } from "./near.ts";

export type Grade = "live" | "fresh" | "stale" | "expired";

/** A region's last heartbeat, as the routers store it. */
export interface RegionState {
  readonly region: string;
  readonly generation: number;
  /** When the heartbeat arrived, in Unix ms by the clock of the router that received it. */
  readonly heartbeatMs: number;
  /** How many apps the region has published. If a router's map has fewer, the map is incomplete. */
  readonly apps: number;
  /** The URLs of the region's agents, starting with the one that sends the heartbeats. */
  readonly apis: readonly string[];
  readonly location?: Location;
}

export interface GradedAge {
  readonly grade: Exclude<Grade, "live">;
  readonly ageMs: number;
}

/** An unknown region is graded as if last heard at the Unix epoch. */
export function gradeOf(region: RegionState | undefined, now: Now, config: RouterConfig): GradedAge {
  const behindMs = now.wallMs - (region?.heartbeatMs ?? 0);
  // A heartbeat slightly in the future is normal skew. One far ahead comes from a wrong clock, and must not count as
  // fresh until our clock catches up.
  const ageMs = -behindMs > config.clockSkewMaxMs ? -behindMs : Math.max(0, behindMs);
  if (ageMs <= config.freshMs) return { grade: "fresh", ageMs };
  return { grade: ageMs <= config.staleMs ? "stale" : "expired", ageMs };
}

/** The number of regions in each grade. */
export function gradesOf(
  regions: Iterable<RegionState>,
  now: Now,
  config: RouterConfig,
): Record<GradedAge["grade"], number> {
  const counts = { fresh: 0, stale: 0, expired: 0 };
  for (const region of regions) counts[gradeOf(region, now, config).grade]++;
  return counts;
}
