/**
 * Serves Consul requests that arrive wrapped in a call to Patina's own API. The registrar (`patina register`) accepts
 * requests from Consul's clients, and relays their lookups to its worker's agent in this way, so the agent needs no
 * Consul listener. Requests about other regions are forwarded to a router, and the rest go to the local Consul routes.
 */
import { AppError } from "@patina/base";
import { toRelayedAnswer, type RelayedAnswer } from "@patina/consul-protocol";
import { type Admitted, catalogRoutes } from "./catalog-routes.ts";
import { forwardToRoutersIfNeeded } from "./other-regions.ts";
import type { CatalogApi } from "./questions.ts";
import type { OnHold } from "./waiting-queries.ts";

export type Relay = (request: string | undefined, admitted: Admitted, gone: AbortSignal) => Promise<RelayedAnswer>;

/** Creates the relay handler. `routers` returns the routers' URLs on a worker, and is omitted on a router. */
export function relayTo(api: CatalogApi, routers: () => readonly string[] = () => [], onHold?: OnHold): Relay {
  const routes = catalogRoutes(api, (c) => c.env as Admitted); // Patina's API has already authenticated the caller.
  const forward = async (request: string, gone: AbortSignal): Promise<RelayedAnswer | undefined> => {
    const ask = async (path: string, signal: AbortSignal): Promise<RelayedAnswer | undefined> =>
      forwardToRoutersIfNeeded(routers(), api.self.datacenter, path, signal);
    const url = new URL(request, "http://localhost");
    if (!url.searchParams.has("index")) return ask(request, gone);
    // This agent cannot end the router's wait before a switch, so it asks again without one.
    const held = new AbortController();
    const stopListening = onHold?.(() => held.abort());
    const answer = await ask(request, AbortSignal.any([gone, held.signal])).finally(stopListening);
    url.searchParams.delete("index");
    return held.signal.aborted ? ask(url.pathname + url.search, gone) : answer;
  };
  return async (request, admitted, signal) => {
    if (request?.startsWith("/v1/") !== true)
      throw new AppError("bad-request", "request must be a path of Consul's API, such as /v1/catalog/services");
    const routerAnswer = await forward(request, signal);
    return (
      routerAnswer ??
      toRelayedAnswer(await routes.fetch(new Request(`http://localhost${request}`, { signal }), admitted))
    );
  };
}
