/**
 * The steps that the routes of Consul's catalog and health APIs share: finding the app to authorise, building a
 * `Question`, and adding Consul's headers. A `Question` holds a cache key and the functions that compute the response.
 *
 * The data comes from the catalog, the agent's in-memory list of machines. A Consul service is a Patina app, and a
 * datacenter (`dc`) is a region. A worker's catalog has its own region, and a router's catalog has every region.
 */
import type { Catalog } from "@patina/view";
import { ConsulError, type Self } from "@patina/consul-protocol";
import type { CatalogSource, RegionalContext } from "../context.ts";
import type { Question } from "./answer-cache.ts";
import { assertAnswerable } from "./answerable.ts";
import type { Answers } from "./answers.ts";
import type { Instance, NodeFacts } from "./documents.ts";
import { matchingMachines, selectsRegion } from "./matching-machines.ts";
import type { Query } from "./query.ts";
import { onNode, type View } from "./views.ts";

export interface CatalogApi {
  readonly catalog: Catalog;
  readonly untilLoaded: (hasEnough: () => boolean) => Promise<void>;
  /** Returns a promise to await if newer data for the app is about to arrive. Call this for each request. */
  readonly subscribeAndCatchUp: (question: Question) => Promise<unknown> | undefined;
  readonly hold?: CatalogSource["hold"];
  readonly onCallerUnknown?: RegionalContext["onCallerUnknown"];
  readonly answers: Answers;
  readonly self: Self;
  /** The agent's own node. It is listed even without services, because clients look up the node of `/v1/agent/self`. */
  readonly ownNode: NodeFacts;
  /** Warns the operator that a client is reading from the key/value store, which Patina does not have. */
  readonly onKeyRead: (key: string) => void;
  /** Lists the regions, nearest first. */
  readonly regions: () => readonly string[];
  /** Whether the global index, which maps apps to regions, lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

/**
 * Returns the app for which a caller needs permission to look up `name`. Consul's names ignore case, so a lookup of
 * `web` needs permission for the app `Web` if the catalog resolves `web` to `Web`, and `Web` has machines.
 */
export function appToAuthorise(catalog: Catalog, name: string): string {
  const nameInCatalog = catalog.appNamed(name);
  return nameInCatalog === name || catalog.machines(nameInCatalog).length > 0 ? nameInCatalog : name;
}

/**
 * Builds the `Question` for a request. `nameInPath` is the last segment of the path, such as `iad-1` in
 * `/v1/health/node/iad-1`. `service` is given only if the request is about a single service.
 */
export function questionOf(
  api: CatalogApi,
  formatResponse: View,
  clientQuery: Query,
  nameInPath: string,
  service?: string,
): Question {
  // A query for the agent's own datacenter (`iad` on a worker in iad, `global` on a router) means the agent's whole
  // catalog, so the region filter is removed.
  const query = clientQuery.dc === api.self.datacenter ? { ...clientQuery, dc: undefined } : clientQuery;
  const namesNoRegion = query.dc === undefined && query.nodeMeta.length === 0;
  return {
    key: query.key,
    service,
    // Both callbacks receive `app`, which is `service` in the catalog's capitalisation.
    assertAnswerable: (app) => {
      assertAnswerable(api, query, app); // Throws if the catalog lacks necessary data.
      if (namesNoRegion && app !== undefined && api.catalog.isLocal(app)) assertInRegion(api, app);
    },
    compute: (app) => {
      const machines = selectMachines(api.catalog, query, app);
      return formatResponse(machines, query, nameInPath, selectOwnNode(api, query, nameInPath));
    },
  };
}

/** A worker's catalog has only its own region, but a router's would return every region's machines of a local app. */
function assertInRegion({ catalog, self, onCallerUnknown }: CatalogApi, app: string): void {
  if (catalog.regions().includes(self.datacenter) || catalog.machines(app).length === 0) return;
  onCallerUnknown?.(app, "the Consul API");
  throw new ConsulError(500, `${app} is local, so a router needs the caller's region: add ?dc=, or ask a worker`);
}

/** Lists the machines that match the query's region and tags. An undefined `app` selects all apps. */
export function selectMachines(catalog: Catalog, query: Query, app: string | undefined): Instance[] {
  const apps = app === undefined ? catalog.apps() : [app];
  return matchingMachines(catalog, query, apps);
}

/** Returns the agent's own node if the query selects it. */
function selectOwnNode({ catalog, ownNode }: CatalogApi, query: Query, nameInPath: string): NodeFacts[] {
  if (!selectsRegion(query, ownNode.region)) return [];
  if (catalog.regions().includes(ownNode.region)) return [ownNode];
  // A router's node has the region `global`, which is not in the catalog. List the node only if the path names it.
  return onNode([ownNode], nameInPath);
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
