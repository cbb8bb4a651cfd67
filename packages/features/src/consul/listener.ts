/**
 * Sets up the HTTP listener for Consul's clients, and authenticates their requests. A request takes one of two paths:
 *
 * - The fast path (`DirectAnswers`) serves a plain lookup if the caller is already known to have read permission.
 * - The normal routes (`catalogRoutes`) serve all other requests, after `admit` has authenticated the caller.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { apiRequestOf, httpProtocol, type AdmittedRequest, quickRequestOf, type RequestProtocol } from "@patina/api";
import { SCOPES } from "@patina/consul-protocol";
import type { ListenerAuth } from "@patina/daemon";
import type { Context } from "hono";
import { catalogRoutes } from "./catalog-routes.ts";
import { DirectAnswers } from "./direct-answers.ts";
import { appToAuthorise, type CatalogApi } from "./questions.ts";
import { SINGLE_APP_VIEWS } from "./views.ts";

const TOKEN_HEADER = "x-consul-token";
const SCOPE_HEADERS = Object.values(SCOPES).flatMap(({ header }) => header?.toLowerCase() ?? []);
/** Clients request these paths before they look up a service, so even a token limited to some apps may use them. */
const APP_INDEPENDENT_PATHS = /^\/v1\/(status\/\w+|agent\/self|catalog\/datacenters)$/;

export function consulListener(api: CatalogApi, auth: ListenerAuth): RequestProtocol {
  const directAnswers = new DirectAnswers(api);
  return httpProtocol(
    catalogRoutes(api, async (c) => admit(api, auth, c)),
    {
      direct: (url, request) =>
        !hasScopeHeader(request) && isReader(auth, request) ? directAnswers.answer(url) : undefined,
    },
  );
}

/** Whether the caller may use the fast path. False rejects nobody: `admit` then checks the request in full. */
function isReader(auth: ListenerAuth, incoming: IncomingMessage): boolean {
  const request = quickRequestOf(incoming, auth.anonymous);
  const token = headerOf(incoming, TOKEN_HEADER);
  return auth.isReader(token ? { ...request, authorization: `Bearer ${token}` } : request);
}

/** Whether a header selects a scope, such as a Consul namespace, which the normal routes have to validate. */
function hasScopeHeader(incoming: IncomingMessage): boolean {
  return SCOPE_HEADERS.some((name) => headerOf(incoming, name) !== undefined);
}

function headerOf({ rawHeaders }: IncomingMessage, lowerCaseName: string): string | undefined {
  // `rawHeaders` alternates between names and values.
  const at = rawHeaders.findIndex(
    (name, i) => i % 2 === 0 && name.length === lowerCaseName.length && name.toLowerCase() === lowerCaseName,
  );
  return at === -1 ? undefined : rawHeaders[at + 1];
}

/** Authenticates a request. The token may be in the `Authorization` header, in `X-Consul-Token` or in `?token=`. */
async function admit({ catalog }: CatalogApi, auth: ListenerAuth, c: Context): Promise<AdmittedRequest> {
  const { incoming, outgoing } = c.env as { incoming: IncomingMessage; outgoing: ServerResponse };
  const request = apiRequestOf(incoming, auth.anonymous, outgoing);
  const token = c.req.header(TOKEN_HEADER) || c.req.query("token");
  const requiredAccess = {
    right: "discover",
    route: "Consul's API",
    // A token that is limited to some apps must cover this app.
    app: appInPath(catalog, c.req.path),
    // `checksApps: true` tells `auth` to skip its check of the token's apps, and leave that check to the route. These
    // routes reveal no app, so they have nothing to check.
    checksApps: APP_INDEPENDENT_PATHS.test(c.req.path),
  } as const;
  return auth.admit(token ? { ...request, authorization: `Bearer ${token}` } : request, requiredAccess);
}

/** Returns `web` for `/v1/health/service/web`, and undefined for a path that is not about a single app. */
function appInPath(catalog: CatalogApi["catalog"], path: string): string | undefined {
  const prefix = Object.keys(SINGLE_APP_VIEWS).find((start) => path.startsWith(start));
  return prefix === undefined ? undefined : appToAuthorise(catalog, path.slice(prefix.length));
}
