/**
 * Expresses a traffic split as xDS localities. A locality is a group of addresses (targets) with a priority and a
 * weight. Envoy reads only the targets' weights, and gRPC reads only the localities' weights, so both are set. gRPC
 * treats a locality's targets as equal, so machines with different weights go into different localities.
 *
 * For example, if iad gets 60% of the traffic and has three equal machines, each target weighs 200,000 and their
 * locality 600,000. No weight is ever 0, or Envoy would reject the whole update.
 */
import { WEIGHTS } from "@patina/endpoints";
import type { CallerList } from "@patina/placement";

export interface Target {
  readonly ip: string;
  readonly port: number;
  readonly isHealthy: boolean;
  /** The weight that Envoy uses. */
  readonly weight?: number;
}

export interface Locality {
  readonly region: string;
  readonly subZone?: string;
  /** Priorities must be consecutive from 0, or gRPC rejects the update. */
  readonly priority: number;
  /** The weight that gRPC uses. Without this weight, gRPC accepts the update, but fails every call. */
  readonly weight: number;
  readonly targets: readonly Target[];
}

/** A region's targets before scaling: each `weight` is still the machine's configured weight. */
export interface RegionTargets {
  readonly region: string;
  readonly targets: readonly Required<Target>[];
}

/** The weights of one priority add up to this. */
const TOTAL_WEIGHT = 1_000_000;

/**
 * Builds the localities of all regions. The regions that share the traffic get priority 0. Every other region is a
 * fallback with a priority of its own. No locality appears in two priorities, because gRPC for Java would confuse them.
 */
export function weightedLocalities(regions: readonly RegionTargets[], list: CallerList): Locality[] {
  // A region gets traffic if it has capacity slots (`seats`).
  const shares = new Map(list.regions.filter(({ seats }) => seats > 0).map(({ region, share }) => [region, share]));
  const withTraffic = regions.filter(({ region }) => shares.has(region));
  const fallbacks = regions.filter(({ region }) => !shares.has(region));
  const levels = [withTraffic, ...fallbacks.map((it) => [it])].filter((level) => level.length > 0);
  // A fallback region is alone in its priority, so its share is 1.
  return levels.flatMap((level, priority) =>
    level.flatMap((it) => regionLocalities(it, priority, shares.get(it.region) ?? 1)),
  );
}

/**
 * Builds one locality for each weight among a region's healthy machines, or a single empty locality if none is healthy.
 * `share` is the region's fraction of its priority's traffic.
 */
function regionLocalities({ region, targets }: RegionTargets, priority: number, share: number): Locality[] {
  const healthy = targets.filter(({ isHealthy }) => isHealthy);
  if (healthy.length === 0) return [{ region, priority, weight: 1, targets: [] }];
  const unhealthy = targets.filter(({ isHealthy }) => !isHealthy).map((it) => ({ ...it, weight: 1 }));
  const groups = scaleAndGroupByMachineWeight(healthy, share);
  return [...groups].map(([machineWeight, group], at) => {
    // A locality weighs as much as its healthy targets together, and those all have the same weight.
    const weight = group.length * (group[0]?.weight ?? 1);
    // The region's unhealthy machines are listed once, in its first locality.
    const listed = at === 0 ? [...group, ...unhealthy] : group;
    // The sub-zone is part of a locality's name. Machines with the default weight never get a sub-zone, so their
    // locality keeps its name when a canary comes or goes, and clients keep their connections.
    if (machineWeight === WEIGHTS.usual || groups.size === 1) return { region, priority, weight, targets: listed };
    return { region, subZone: `weight-${machineWeight}`, priority, weight, targets: listed };
  });
}

/**
 * Groups the targets by their machines' configured weights, which become the map's keys. Each returned target has a
 * scaled weight instead. The scaled weights add up to the region's share of `TOTAL_WEIGHT`.
 */
function scaleAndGroupByMachineWeight(targets: RegionTargets["targets"], share: number): Map<number, Target[]> {
  const scale = (TOTAL_WEIGHT * share) / targets.reduce((sum, it) => sum + it.weight, 0);
  const groups = new Map<number, Target[]>();
  for (const target of targets) {
    const group = groups.get(target.weight) ?? [];
    groups.set(target.weight, group);
    group.push({ ...target, weight: Math.max(1, Math.round(scale * target.weight)) });
  }
  return groups;
}
