/**
 * Computes a fleet's new plan (`fleet.json`) when settings change, or a region is added or retired. `FleetDir` saves
 * the result. Retiring a region moves its hosts from `machines` to `retired_machines`, and adding it again moves them
 * back. A host is forgotten instead if another agent has taken its ports meanwhile.
 */
import type { Choices } from "./fleet-choices.ts";
import { checkPorts, checkStandalone, havePortConflict } from "./fleet-growth.ts";
import type { FleetPlan, FleetHost } from "./fleet-plan.ts";

/** Settings that are left out stay as they are. `false` removes one. */
export type PlanSettings = Pick<
  FleetPlan,
  "checkpoints" | "retention" | "locations" | "standalone" | "compose_names" | "dns_allow"
> &
  Partial<Readonly<Record<"dns" | "register", string | false | undefined>>>;

/** The choices with which `patina fleet init` begins a fleet. */
export const NEW_FLEET = { origin: "presumed-new", cluster_stores: { mode: "encrypted" } } as const satisfies Choices;

export function emptyPlan(): FleetPlan {
  return { regions: [], retired: [], locations: {}, signed_operators: true, machines: [] };
}

/** Throws `bad-request` if a standalone fleet would have routers or several regions, or DNS an agent's port. */
export function withRegionsAndSettings(
  before: FleetPlan,
  regions: readonly string[],
  {
    checkpoints,
    retention,
    locations,
    standalone,
    dns,
    register,
    compose_names: composeNames,
    dns_allow: dnsAllow,
  }: PlanSettings,
): FleetPlan {
  const allRegions = [...new Set([...before.regions, ...regions])];
  const { retired_machines: retiredHosts = [], ...otherFields } = before;
  const isInActiveRegion = (host: FleetHost): boolean => allRegions.includes(host.cluster);
  const hasFreePorts = (host: FleetHost): boolean => !before.machines.some((it) => havePortConflict(it, host));
  const returningHosts = retiredHosts.filter((it) => isInActiveRegion(it) && hasFreePorts(it));
  const stillRetired = retiredHosts.filter((it) => !isInActiveRegion(it));
  const plan = {
    ...otherFields,
    machines: [...before.machines, ...returningHosts],
    ...(stillRetired.length === 0 ? {} : { retired_machines: stillRetired }),
    regions: allRegions,
    retired: before.retired.filter((region) => !allRegions.includes(region)),
    locations: { ...before.locations, ...locations },
    checkpoints: checkpoints ?? before.checkpoints,
    retention: retention ?? before.retention,
    standalone: standalone ?? before.standalone,
    compose_names: composeNames ?? before.compose_names,
    dns_allow: dnsAllow ?? before.dns_allow,
    dns: dns === false ? undefined : (dns ?? before.dns),
    register: register === false ? undefined : (register ?? before.register),
  };
  checkStandalone(plan, before.standalone === true);
  checkPorts(plan.machines, plan);
  return plan;
}

/** Marks the agents that remain at a revoked agent's address, including those that a retired region could bring back. */
export function withNeighboursMarked(plan: FleetPlan, { name, address }: FleetHost, forced: boolean): FleetPlan {
  const mark = (host: FleetHost): FleetHost =>
    host.address === address && host.revoked_neighbour?.forced !== true
      ? { ...host, revoked_neighbour: { name, forced } }
      : host;
  return { ...plan, machines: plan.machines.map(mark), retired_machines: plan.retired_machines?.map(mark) };
}

export function withRegionRetired(before: FleetPlan, region: string): FleetPlan {
  return {
    ...before,
    regions: before.regions.filter((each) => each !== region),
    retired: [...before.retired, region],
    standalone: undefined,
    existing_regions: before.existing_regions?.filter((each) => each !== region),
    machines: before.machines.filter(({ cluster }) => cluster !== region),
    retired_machines: [...(before.retired_machines ?? []), ...before.machines.filter((it) => it.cluster === region)],
  };
}
