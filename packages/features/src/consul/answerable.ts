/**
 * Rejects a Consul request with status 500 if the catalog (the agent's in-memory list of machines) knows too little to
 * respond. Clients keep their last list after that status, whereas an empty list would make them drop all servers.
 */
import { ConsulError } from "@patina/consul-protocol";
import type { Catalog } from "@patina/view";
import type { Question } from "./answer-cache.ts";
import type { Query } from "./query.ts";

interface Sources {
  readonly catalog: Catalog;
  /** Whether the global index, which maps apps to regions, lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

/**
 * Throws if the catalog lacks data for the request. Consul's datacenter (`dc`) is a region. An undefined `dc` means all
 * regions, and an undefined `app` means all apps.
 */
export function assertAnswerable(sources: Sources, { dc, filter, key }: Query, app: string | undefined): void {
  const { catalog } = sources;
  const regions = catalog.regions();
  const hasRequestedRegion = dc === undefined ? regions.length > 0 : regions.includes(dc);
  if (!hasRequestedRegion) throw new ConsulError(500, "No path to datacenter");
  // The catalog omits long values from the rows of an oversized app, so a filter on `Meta` could give a wrong result.
  // `filter` is already compiled, but the query's cache `key` still contains the filter's text.
  const filtersOnMeta = filter !== undefined && key.includes("Meta");
  if (app !== undefined && filtersOnMeta && catalog.isShortened(app, dc))
    throw new ConsulError(500, `The rows of ${app} are too large, so their meta is not known: see patina status`);
  if (app === undefined) assertRegionsLoaded(catalog, dc);
  else assertAppKnown(sources, dc, app);
}

/** Whether a request can be answered without waiting for the rest of the catalog's initial load. */
export function hasLoadedEnough(catalog: Catalog, question: Pick<Question, "service" | "assertAnswerable">): boolean {
  const app = question.service === undefined ? undefined : catalog.appNamed(question.service);
  // Consul's names ignore case, but the index does not. An unknown `web` may therefore still arrive as `Web`.
  if (app !== undefined && !catalog.regions().some((region) => catalog.hasArrived(region, app))) return false;
  try {
    question.assertAnswerable(app);
    return true;
  } catch (thrown) {
    if (thrown instanceof ConsulError) return false;
    throw thrown;
  }
}

/**
 * Throws if a list of all apps needs a region that is still loading. A region that is down (`unknown` or `lost`) causes
 * an error only if there is nothing else to return, so that its outage does not hide the other regions' machines.
 */
function assertRegionsLoaded(catalog: Catalog, dc: string | undefined): void {
  const requested = (regions: readonly string[]): string[] => regions.filter((it) => (dc ?? it) === it);
  const missing = requested(catalog.regions("loading", "unknown", "lost"));
  const isLoading = requested(catalog.regions("loading")).length > 0;
  if (isLoading || requested(catalog.regions("known")).length === 0) throw machinesNotKnown(missing);
}

/**
 * Throws if the app's machines are about to arrive from a loading region. Also throws if the catalog has none of the
 * app's machines, but cannot rule the app out in a requested region. Other interfaces call that result `unknown`.
 */
function assertAppKnown({ catalog, mayHave }: Sources, dc: string | undefined, app: string): void {
  const inDoubt = catalog.regionsInDoubt(app, mayHave);
  if (inDoubt.length === 0) return;
  if (dc !== undefined) {
    if (inDoubt.includes(dc)) throw machinesNotKnown([dc]);
    return;
  }
  const isArriving = catalog.regions("loading").some((it) => inDoubt.includes(it) && mayHave(it, app));
  if (isArriving || catalog.machines(app).length === 0) throw machinesNotKnown(inDoubt);
}

function machinesNotKnown(regions: readonly string[]): ConsulError {
  return new ConsulError(500, `The machines of ${regions.join(", ")} are not known: try again`);
}
