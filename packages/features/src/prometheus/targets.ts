/**
 * Converts machines from the catalog (the agent's in-memory list of machines) into scrape targets with labels, for
 * Prometheus' HTTP service discovery. Prometheus keeps its last list after an error, but stops scraping any machine
 * that a list omits. If a relevant region's machines are not known, this file therefore throws instead of returning a
 * partial list. The exception is a region that stays unreachable, which must not block the other regions' updates.
 */
import { AppError } from "@patina/base";
import { type Catalog, defaultCatalogLimits } from "@patina/view";
import { formatAddress, type ListedMachine, metaOf, scalarsOf, tagsOf } from "@patina/endpoints";

export interface TargetQuery {
  /** The apps to list. Here and in `regions`, an empty list selects all. */
  readonly apps: readonly string[];
  readonly regions: readonly string[];
  /** Replaces the machines' own ports. */
  readonly port: number | undefined;
  /** Whether to include machines that are stopped, or whose worker is down. */
  readonly isAll: boolean;
  /** Whether the global index, which maps apps to regions, lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * The targets are a snapshot, however slowly they are consumed. Throws `region-unknown`, `not-ready` and `too-many`.
 */
export function* prometheusTargets(catalog: Catalog, query: TargetQuery): Generator<TargetGroup, void, void> {
  assertRegionsExist(catalog, query.regions);
  const machines = selectMachines(catalog, query);
  assertNoRegionMissing(catalog, query, machines.length);
  if (machines.length > defaultCatalogLimits.targetsMax) {
    throw new AppError("too-many", `${machines.length} targets are more than ${defaultCatalogLimits.targetsMax}`, {
      hint: "Name apps with ?app=, or regions with ?region=.",
    });
  }
  for (const { app, machine } of machines)
    yield { targets: [formatAddress(machine.host, query.port ?? machine.port)], labels: labelsOf(app, machine) };
}

function assertRegionsExist(catalog: Catalog, regions: readonly string[]): void {
  const unknownRegion = regions.find((region) => !catalog.regions().includes(region));
  if (unknownRegion !== undefined) {
    throw new AppError("region-unknown", `this agent does not list region ${unknownRegion}`, {
      hint: `It lists ${catalog.regions().join(", ")}.`,
    });
  }
}

function selectMachines(catalog: Catalog, query: TargetQuery): { app: string; machine: ListedMachine }[] {
  const apps = query.apps.length === 0 ? catalog.apps() : [...new Set(query.apps)];
  const selected = [];
  for (const app of apps) {
    for (const machine of catalog.machines(app)) {
      if (!isRequestedRegion(query, machine.region)) continue;
      if (query.isAll || isTarget(machine)) selected.push({ app, machine });
    }
  }
  return selected;
}

function assertNoRegionMissing(catalog: Catalog, query: TargetQuery, machineCount: number): void {
  const { apps, mayHave } = query;
  const unavailable = [...catalog.regions("loading", "unknown")];
  // A region is `lost` once it has been unreachable for a while. Failing for as long as fra is down would keep new
  // machines in iad from being scraped, so a lost region causes an error only if there is nothing to list.
  if (machineCount === 0) unavailable.push(...catalog.regions("lost"));
  const missing = unavailable.filter((region) => {
    if (!isRequestedRegion(query, region)) return false;
    if (apps.length === 0) return true;
    // If the query names apps, a region matters only if it may run one of them whose machines have not arrived yet.
    return apps.some((app) => mayHave(region, app) && !catalog.hasArrived(region, app));
  });
  if (missing.length > 0) {
    throw new AppError("not-ready", `the machines of ${missing.join(", ")} are not known`, {
      hint: "Try again, or name the other regions with ?region=.",
    });
  }
}

function isRequestedRegion({ regions }: TargetQuery, region: string): boolean {
  return regions.length === 0 || regions.includes(region);
}

/**
 * Machines that may get traffic (`isUsed`) are targets. A machine stays a target if its region is unreachable or its
 * row may be outdated (`unconfirmed`), because Prometheus can alert on a machine only while it tries to scrape it.
 */
function isTarget({ isUsed, reason }: ListedMachine): boolean {
  return isUsed || reason === "region-lost" || reason === "unconfirmed";
}

function labelsOf(app: string, { id, region, worker = "", health, row }: ListedMachine): Record<string, string> {
  // Leave out the columns that have labels of their own. All others become `column_` labels.
  const { id: _id, app: _app, worker: _worker, tags: _tags, meta: _meta, state = "", ...columns } = scalarsOf(row);
  // Commas at both ends let a pattern match a whole tag, as in Prometheus' own discovery of Consul.
  const standardLabels = { app, region, id, worker, state, health, tags: `,${tagsOf(row).join(",")},` };
  const prefixed = (prefix: string, values: Record<string, string>): [string, string][] =>
    Object.entries(values).map(([name, value]) => [`__meta_patina_${prefix}${name.replaceAll(/\W/g, "_")}`, value]);
  return Object.fromEntries([
    ...prefixed("", standardLabels),
    ...prefixed("column_", columns),
    ...prefixed("meta_", metaOf(row)),
  ]);
}
