/**
 * Defines the read-only HTTP routes that imitate Consul's catalog and health API, so that tools written for Consul can
 * discover Patina's apps. Each lookup route has a _view_, a function that turns the matching machines into its
 * response.
 */
import { assertMayAccessApp, type AdmittedRequest } from "@patina/api";
import { matchesApp } from "@patina/base";
import {
  addIdentityRoutes,
  consulApp,
  ConsulError,
  json,
  jsonText,
  consulServiceFields,
  route,
} from "@patina/consul-protocol";
import type { Context, Hono } from "hono";
import type { Answer } from "./answer-cache.ts";
import { hasLoadedEnough } from "./answerable.ts";
import { registrationOf } from "./documents.ts";
import { addEmptyRoutes } from "./empty-routes.ts";
import { parseQuery } from "./query.ts";
import { appToAuthorise, type CatalogApi, headersOf, questionOf, selectMachines } from "./questions.ts";
import { ALL_APPS_VIEWS, byId, filtered, SINGLE_APP_VIEWS, type View } from "./views.ts";
import type { Waiter } from "./waiting-queries.ts";

/** The key under which a request's context holds its authenticated caller. */
const ADMITTED = "patina-admitted";

export type Admitted = Pick<AdmittedRequest, "caller" | "share">;

const admittedOf = (c: Context): Admitted => c.get(ADMITTED) as Admitted;
/** Describes a blocking query's client. `share` limits each caller's waiting queries; `gone` signals a disconnect. */
const waiterOf = (c: Context): Waiter => ({ share: admittedOf(c).share, gone: c.req.raw.signal });

/** Builds the routes. `admit` authenticates each request, and throws if the caller may not read. */
export function catalogRoutes(api: CatalogApi, admit: (c: Context) => Promise<Admitted> | Admitted): Hono {
  const { catalog, self } = api;
  const routes = consulApp(async (c) => c.set(ADMITTED, await admit(c)));
  addIdentityRoutes(routes, self);
  addEmptyRoutes(routes, api, waiterOf);
  route(routes, "GET", "/v1/catalog/datacenters", (c) => json(c, api.regions()));
  route(routes, "GET", "/v1/agent/services", (c) => {
    const query = parseQuery(new URL(c.req.url));
    const localInstances = selectMachines(catalog, query, undefined).filter(({ worker }) => worker === self.node);
    const services = localInstances.map((it) => ({
      ...consulServiceFields(registrationOf(it)),
      Datacenter: it.region,
    }));
    return json(c, byId(filtered(services, query)));
  });
  for (const [path, view] of Object.entries(ALL_APPS_VIEWS))
    route(routes, "GET", path, async (c) => answer(api, c, view));
  for (const [path, view] of Object.entries(SINGLE_APP_VIEWS)) {
    route(routes, "GET", `${path}:name{.+}`, async (c) => answer(api, c, view, c.req.param("name")));
    route(routes, "GET", path, () => {
      throw new ConsulError(400, "Missing service name");
    });
  }
  return routes;
}

/** Serves a lookup such as `/v1/health/service/web`. `service` is omitted for the routes that cover all apps. */
async function answer(api: CatalogApi, c: Context, view: View, service?: string): Promise<Response> {
  const { catalog, answers: cache } = api;
  const query = parseQuery(new URL(c.req.url));
  // The lookup holds the response's cache key, and the function that computes it. It takes the path's name separately
  // from `service`, because that name can also be a node, as in `/v1/health/node/iad-1`.
  const lookup = questionOf(api, view, query, c.req.param("name") ?? "", service);
  await api.untilLoaded(() => hasLoadedEnough(catalog, lookup));
  await api.subscribeAndCatchUp(lookup);
  const release = service === undefined ? undefined : api.hold?.(catalog.appNamed(service));
  try {
    // A blocking query waits here for a result that is newer than the client's index.
    const result = await cache.blockingQuery(lookup, query.index, query.waitMs, waiterOf(c));
    if (service !== undefined) assertStillPermitted(api, admittedOf(c), service, result);
    return jsonText(c, result.text, headersOf(query, result.index, cache.ageMs(result, query.dc)));
  } finally {
    release?.();
  }
}

/**
 * Throws if the result would reveal machines of an app that the caller's token does not cover. Consul's service names
 * ignore case, but Patina's app names do not. While a query for `web` is waiting, an app `Web` may appear and provide
 * the result. A token that is limited to `web` must not see the machines of `Web`.
 */
function assertStillPermitted(
  { catalog }: CatalogApi,
  { caller }: Admitted,
  requestedName: string,
  result: Answer,
): void {
  const isCoveredByToken = caller.apps === undefined || matchesApp(caller.apps, result.app);
  if (isCoveredByToken) return;
  // An empty list reveals no machines of `Web`, so the caller needs only the permission for a new lookup of `web`.
  const isEmptyList = result.text === "[]";
  assertMayAccessApp(caller, isEmptyList ? appToAuthorise(catalog, requestedName) : result.app);
}
