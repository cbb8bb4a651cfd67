/** The listener for Consul's clients, and who may use it. */
import type { IncomingMessage } from "node:http";
import { apiRequestOf, httpProtocol, type Protocol } from "@patina/api";
import type { ListenerAuth } from "@patina/daemon";
import type { Context } from "hono";
import { type CatalogApi, catalogRoutes } from "./catalog-routes.js";

export function consulListener(api: CatalogApi, auth: ListenerAuth): Protocol {
  return httpProtocol(catalogRoutes(api, async (c) => admit(auth, c)));
}

/** Consul's clients have two more ways to send a token. */
async function admit(auth: ListenerAuth, c: Context): Promise<void> {
  const request = apiRequestOf((c.env as { incoming: IncomingMessage }).incoming, auth.anonymous);
  const token = c.req.header("x-consul-token") || c.req.query("token");
  await auth.admit(token ? { ...request, authorization: `Bearer ${token}` } : request, "read", "Consul's API");
}
