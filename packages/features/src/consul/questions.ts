/**
 * Turns a request to Consul's catalog or health API into a `Question`, whose result `answers.ts` caches. A question has
 * two steps. `check` throws if the catalog (the agent's in-memory list of machines) lacks data that the response needs.
 * `compute` selects the matching machines, and has the route's `View` format them.
 *
 * Consul's datacenter (`dc`) is a region. A request without one covers every region in this agent's catalog.
 */
import { hasTags, type MachineRow } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Self } from "@patina/consul-protocol";
import type { Question } from "./answer-cache.js";
import { assertAnswerable } from "./answerable.js";
import type { Answers } from "./answers.js";
import type { Instance, NodeFacts } from "./documents.js";
import type { Query } from "./query.js";
import { onNode, type View } from "./views.js";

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
  /** Whether the global index, which maps apps to regions, lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

/**
 * For `/v1/health/node/iad-1`, `name` is `iad-1`. For `/v1/health/service/web`, both `name` and `service` are `web`.
 * The two steps are later called with `app`, the Patina app that the service's name refers to.
 */
export function questionOf(api: CatalogApi, view: View, clientQuery: Query, name: string, service?: string): Question {
  // Naming the agent's own datacenter is the same as naming none.
  const query = clientQuery.dc === api.self.datacenter ? { ...clientQuery, dc: undefined } : clientQuery;
  return {
    key: query.key,
    service,
    check: (app) => assertAnswerable(api, query, app),
    compute: (app) => view(select(api.catalog, query, app), query, name, selectOwnNode(api, query, name)),
  };
}

/** Lists the machines of one service, or of all, that match the query's region and tags. The views apply `filter`. */
export function select(catalog: Catalog, query: Query, service: string | undefined): Instance[] {
  const { tags } = query;
  const canReplace = replacementRule(query);
  const evaluatedRegion = regionToEvaluate(query);
  const apps = service === undefined ? catalog.apps() : [service];
  return apps.flatMap((app) =>
    catalog
      .machines(app, evaluatedRegion, canReplace)
      .filter(({ region }) => selectsRegion(query, region))
      .filter(({ row }) => hasTags(row, tags))
      .map((machine) => ({ ...machine, app, nodeHost: catalog.nodeHost(app, machine) })),
  );
}

/**
 * The catalog takes traffic from a machine whose row may be outdated, but only if another machine can replace it.
 * Returns the test for such a replacement, or undefined if any machine will do. The client must actually receive the
 * replacement: with `?tag=primary`, a machine tagged `replica` is of no use.
 */
function replacementRule({ tags, filter }: Query): ((row: MachineRow) => boolean) | undefined {
  if (filter !== undefined) return () => false; // `?filter=` is applied later, and might drop any machine.
  if (tags.length > 0) return (row) => hasTags(row, tags);
  return undefined;
}

/**
 * Returns the region in which the catalog looks for healthy machines, or undefined for all regions. If it finds none,
 * it falls back to unreachable machines.
 */
function regionToEvaluate({ dc, tags }: Query): string | undefined {
  // `?tag=primary&dc=iad` must not fall back to iad's unreachable former primary while fra has the new one.
  if (tags.length > 0) return undefined;
  return dc;
}

/** Returns the agent's own node if the query selects it. */
function selectOwnNode({ catalog, ownNode }: CatalogApi, query: Query, name: string): NodeFacts[] {
  if (!selectsRegion(query, ownNode.region)) return [];
  if (catalog.regions().includes(ownNode.region)) return [ownNode];
  // This agent is a router, which is in no region. It is listed only if the request names its node.
  return onNode([ownNode], name);
}

/** `?node-meta=` can select only a region, because `region` is a node's only metadata key. */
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
