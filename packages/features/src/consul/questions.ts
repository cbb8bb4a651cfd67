/**
 * Defines the response of each of Consul's catalog and health routes. `select` picks the matching machines from the
 * catalog (the agent's in-memory list of machines), and a `View` formats them for one route. `questionOf` combines both
 * into a `Question`, whose result `answers.ts` caches. A request without `dc` covers every region in this agent's
 * catalog.
 */
import { hasTags, type MachineRow, tagsOf } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import { ConsulError, type Self } from "@patina/consul-protocol";
import { type Answers, defaultConsulLimits, type Question } from "./answers.js";
import {
  healthEntryOf,
  catalogEntryOf,
  type Instance,
  type NodeFacts,
  nodeName,
  nodeOf,
  serviceOf,
  stateCheck,
  workerCheck,
} from "./documents.js";
import type { Query } from "./query.js";

export interface CatalogApi {
  readonly catalog: Catalog;
  readonly untilLoaded: () => Promise<void>;
  /** Must be called for each request. Returns a promise to await if newer data for the app is about to arrive. */
  readonly follow: (question: Question) => Promise<unknown> | undefined;
  readonly answers: Answers;
  readonly self: Self;
  /** The agent's own node. It is listed even without services, because clients look up the node of `/v1/agent/self`. */
  readonly ownNode: NodeFacts;
  readonly onKeyRead: (key: string) => void;
  /** Lists the regions, nearest first. */
  readonly regions: () => readonly string[];
  /** Whether the index lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

/**
 * Builds a route's response body from the selected instances. `name` is the last segment of the path. `ownNodes`
 * contains the agent's own node if the query selects it, and is otherwise empty.
 */
export type View = (
  instances: readonly Instance[],
  query: Query,
  name: string,
  ownNodes: readonly NodeFacts[],
) => unknown;

export const SINGLE_APP_VIEWS: Readonly<Record<string, View>> = {
  "/v1/catalog/service/": (instances, query) => filtered(instances.map(catalogEntryOf), query),
  "/v1/health/service/": (instances, query) =>
    filtered((query.isPassing ? passing(instances) : instances).map(healthEntryOf), query),
  "/v1/health/checks/": (instances, query) => filtered(instances.map(stateCheck), query),
};

export const ALL_APPS_VIEWS: Readonly<Record<string, View>> = {
  "/v1/catalog/services": servicesOf,
  "/v1/catalog/nodes": (instances, query, _name, ownNodes) =>
    filtered(onePerNode([...instances, ...ownNodes]).map(nodeOf), query),
  "/v1/catalog/node/:name{.+}": (instances, query, name, ownNodes) => {
    const { Node, Services } = nodeServices(instances, query, name, ownNodes);
    return Node === null ? null : { Node, Services: byId(Services) };
  },
  "/v1/catalog/node-services/:name{.+}": nodeServices,
  "/v1/health/node/:name{.+}": (instances, query, name, ownNodes) =>
    filtered(checksOf(onNode(instances, name), onNode(ownNodes, name)), query),
  "/v1/health/state/:name": (instances, query, name, ownNodes) =>
    filtered(
      checksOf(instances, ownNodes).filter(({ Status }) => name === "any" || Status === name),
      query,
    ),
};

/** `name` is the last segment of the path. Routes about a single app pass the same value as `service`. */
export function questionOf(api: CatalogApi, view: View, clientQuery: Query, name: string, service?: string): Question {
  // Naming the agent's own datacenter is the same as naming none.
  const query = clientQuery.dc === api.self.datacenter ? { ...clientQuery, dc: undefined } : clientQuery;
  return {
    key: query.key,
    service,
    check: (app) => checkKnown(api, query, app),
    compute: (app) => view(select(api.catalog, query, app), query, name, selectOwnNode(api, query, name)),
  };
}

/** Returns the agent's own node if the query selects it. A router is in no region, so it must be requested by name. */
function selectOwnNode({ catalog, ownNode }: CatalogApi, query: Query, name: string): NodeFacts[] {
  if (!selectsRegion(query, ownNode.region)) return [];
  return catalog.regions().includes(ownNode.region) ? [ownNode] : onNode([ownNode], name);
}

function selectsRegion({ dc, nodeMeta }: Query, region: string): boolean {
  return (dc ?? region) === region && nodeMeta.every((pair) => pair === `region:${region}`);
}

/**
 * Returns the app for which a caller needs permission to look up `name`. Consul's names ignore case, so `web` may mean
 * the app `Web`. If that app has no machines, the name is used as given.
 */
export function appToAuthorise(catalog: Catalog, name: string): string {
  const found = catalog.appNamed(name);
  return found === name || catalog.machines(found).length > 0 ? found : name;
}

/** The headers of an answer from the catalog. */
export function headersOf({ consistency, isCached }: Query, index: number, ageMs: number): Record<string, string> {
  return {
    "x-consul-index": String(index),
    "x-consul-knownleader": "true",
    "x-consul-lastcontact": String(ageMs),
    "x-consul-effective-consistency": consistency,
    "x-consul-query-backend": "blocking-query",
    ...(isCached ? { "x-cache": "MISS" } : {}),
  };
}

/**
 * Throws status 500 if the catalog knows too little to respond. Clients keep their last list after that status, whereas
 * an empty list would make them drop all servers. An unreachable region causes an error only if there is nothing else
 * to return, so that it does not hide the other regions.
 */
function checkKnown({ catalog, mayHave }: CatalogApi, { dc, filter, key }: Query, app: string | undefined): void {
  const regions = catalog.regions();
  if (regions.length === 0 || (dc !== undefined && !regions.includes(dc)))
    throw new ConsulError(500, "No path to datacenter");
  // The catalog omits long values from the rows of an oversized app, so a filter on `Meta` could give a wrong result.
  // The cache key is searched because it contains the filter's text.
  if (app !== undefined && filter !== undefined && key.includes("Meta") && catalog.isShortened(app, dc))
    throw new ConsulError(500, `The rows of ${app} are too large, so their meta is not known: see patina status`);
  if (catalog.regions("known").length === regions.length) return;
  const isRelevant = (region: string): boolean =>
    (dc ?? region) === region && (app === undefined || mayHave(region, app));
  // A region that is still loading is no obstacle once the requested app has arrived from it.
  const loading = catalog.regions("loading").filter((region) => isRelevant(region) && !catalog.hasArrived(region, app));
  const down = catalog.regions("unknown", "lost").filter(isRelevant);
  const isEmpty = (): boolean =>
    app === undefined ? !catalog.regions("known").some(isRelevant) : catalog.machines(app, dc).length === 0;
  if (loading.length > 0 || (down.length > 0 && isEmpty())) {
    throw new ConsulError(500, `The machines of ${[...loading, ...down].join(", ")} are not known: try again`);
  }
}

/** Lists the machines of one service, or of all, that match the query's region and tags. The views apply `filter`. */
export function select(catalog: Catalog, query: Query, service: string | undefined): Instance[] {
  const { dc, tags, filter } = query;
  // Machines on unconfirmed workers (whose rows may be outdated) are normally demoted in favour of accepted machines. A
  // filter runs later and might match only the demoted ones, so with a filter no machine counts as accepted.
  const isAccepted = (row: MachineRow): boolean => filter === undefined && hasTags(row, tags);
  const isSelective = filter !== undefined || tags.length > 0;
  // With a tag, health is evaluated across all regions. Otherwise, a request for `primary` in one region could fail
  // open to an unreachable former primary, although another region has the new one.
  return (service === undefined ? catalog.apps() : [service]).flatMap((app) =>
    catalog
      .machines(app, tags.length === 0 ? dc : undefined, isSelective ? isAccepted : undefined)
      .filter(({ region }) => selectsRegion(query, region))
      .filter(({ row }) => hasTags(row, tags))
      .map((machine) => ({ ...machine, app, nodeHost: catalog.nodeHost(app, machine) })),
  );
}

/** Keeps the machines that lookups return, which includes those that Patina fails open to. */
function passing(instances: readonly Instance[]): Instance[] {
  return instances.filter(({ isUsed }) => isUsed);
}

function servicesOf(instances: readonly Instance[], { filter }: Query): Record<string, string[]> {
  const services = new Map<string, Set<string>>();
  for (const instance of instances) {
    if (filter?.(catalogEntryOf(instance)) === false) continue;
    const tags = services.get(instance.app) ?? new Set();
    services.set(instance.app, tags);
    for (const tag of tagsOf(instance.row)) tags.add(tag);
  }
  if (services.size > defaultConsulLimits.servicesMax) {
    throw new ConsulError(
      500,
      `More than ${defaultConsulLimits.servicesMax} services: name services, or add ?dc= or ?filter=`,
    );
  }
  return Object.fromEntries([...services].map(([name, tags]) => [name, [...tags].sort()]));
}

function nodeServices(instances: readonly Instance[], query: Query, name: string, ownNodes: readonly NodeFacts[]) {
  const services = onNode(instances, name);
  const node = services[0] ?? onNode(ownNodes, name)[0];
  if (node === undefined) return { Node: null, Services: null };
  return { Node: nodeOf(node), Services: filtered(services.map(serviceOf), query) };
}

function checksOf(instances: readonly Instance[], ownNodes: readonly NodeFacts[]): ReturnType<typeof stateCheck>[] {
  return [...onePerNode([...instances, ...ownNodes]).map(workerCheck), ...instances.map(stateCheck)];
}

function onNode<T extends NodeFacts>(instances: readonly T[], name: string): T[] {
  return instances.filter((it) => nodeName(it).toLowerCase() === name.toLowerCase());
}

/** Keeps the first instance of each node, sorted by region and node name. */
function onePerNode(instances: readonly NodeFacts[]): NodeFacts[] {
  const nodes = new Map(instances.toReversed().map((it) => [`${it.region} ${nodeName(it)}`, it]));
  return [...nodes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, instance]) => instance);
}

export function filtered<T extends object>(items: T[], { filter }: Query): T[] {
  return filter === undefined ? items : items.filter(filter);
}

export function byId<T extends { readonly ID: string }>(items: readonly T[]): Record<string, T> {
  return Object.fromEntries(items.map((item) => [item.ID, item]));
}
