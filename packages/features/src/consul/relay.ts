/** Answers the reads that a registrar passes on, so that its worker needs no listener for Consul's clients. */
import { AppError } from "@patina/base";
import { relayed, type RelayedAnswer } from "@patina/consul-protocol";
import { type Admitted, catalogRoutes } from "./catalog-routes.js";
import { fromRouters } from "./other-regions.js";
import type { CatalogApi } from "./questions.js";

export type Relay = (request: string | undefined, admitted: Admitted, gone: AbortSignal) => Promise<RelayedAnswer>;

/** Only a worker has `routers`. */
export function relayTo(api: CatalogApi, routers: () => readonly string[] = () => []): Relay {
  const routes = catalogRoutes(api, (c) => c.env as Admitted); // The API has admitted the caller.
  return async (request, admitted, signal) => {
    if (request?.startsWith("/v1/") !== true)
      throw new AppError("bad-request", "request must be a path of Consul's API, such as /v1/catalog/services");
    const far = await fromRouters(routers(), api.self.datacenter, request, signal);
    return far ?? relayed(await routes.fetch(new Request(`http://localhost${request}`, { signal }), admitted));
  };
}
