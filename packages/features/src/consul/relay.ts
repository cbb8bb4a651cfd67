/** Answers the reads that a registrar passes on, so that its worker needs no listener for Consul's clients. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { relayed, type RelayedAnswer } from "@patina/consul-protocol";
import { catalogRoutes } from "./catalog-routes.js";
import type { CatalogApi } from "./questions.js";

/** The first request makes the agent load its catalog. Requests wait this long for that, and then get status 500. */
const LOADING_MS_MAX = 5000;
const LOOK_EVERY_MS = 20;

export type Relay = (request: string | undefined, gone: AbortSignal) => Promise<RelayedAnswer>;

export async function relayTo(api: CatalogApi): Promise<Relay> {
  const routes = catalogRoutes(api, () => undefined); // The API has admitted the caller.
  for (let ms = 0; ms < LOADING_MS_MAX && api.catalog.regions("loading").length > 0; ms += LOOK_EVERY_MS)
    await delay(LOOK_EVERY_MS);
  return async (request, signal) => {
    if (request?.startsWith("/v1/") !== true)
      throw new AppError("bad-request", "request must be a path of Consul's API, such as /v1/catalog/services");
    return relayed(await routes.fetch(new Request(`http://localhost${request}`, { signal })));
  };
}
