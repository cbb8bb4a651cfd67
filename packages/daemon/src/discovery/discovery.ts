/** Serves Prometheus and the clients of Consul, at agents of both tiers. Their code is loaded only if the configuration asks for it. */
import type { Operations } from "@patina/api";
import { AppError } from "@patina/base";
import type { Hono } from "hono";
import { z } from "zod";
import type { CatalogService, DiscoveryParts } from "./catalog-service.js";

export const discoveryConfigShape = {
  prometheus: z.strictObject({ discovery: z.boolean().default(false) }).prefault({}),
  consul: z
    .strictObject({
      address: z.string().regex(/^(\[[^\]]+\]|[^:]+):\d{1,5}$/, "must be host:port"),
      /** What callers without a token may do here. Defaults to `api.anonymous`, if both listen on the same host. */
      anonymous: z.enum(["none", "read"]).optional(),
    })
    .optional(),
};

export const discoveryOperations: Operations = {
  "GET /v1/discovery/prometheus": {
    right: "read",
    summary: "Lists machines as targets for Prometheus' http_sd.",
    query: {
      app: "Only this app; may be repeated.",
      region: "Only this region; may be repeated.",
      port: "Replaces the machines' ports.",
      all: "true: also stopped machines, and those whose worker is down.",
    },
  },
};

/** The error of a route whose feature is not configured. */
export function notConfigured(feature: string, key: string): AppError {
  return new AppError("switched-off", `${feature} is off at this agent`, {
    hint: `Set ${key} = true in its configuration, and restart it.`,
  });
}

/** Adds the route. Start the returned service, if there is one, once the agent serves. */
export async function addDiscovery(routes: Hono, parts: DiscoveryParts): Promise<CatalogService | undefined> {
  const { prometheus, consul } = parts.config;
  const isOn = prometheus.discovery || consul !== undefined;
  const service = isOn ? new (await import("./catalog-service.js")).CatalogService(parts) : undefined;
  routes.get("/v1/discovery/prometheus", async (c) => {
    if (service === undefined || !prometheus.discovery)
      throw notConfigured("discovery for Prometheus", "prometheus.discovery");
    return c.body(await service.targets(new URL(c.req.url).searchParams), 200, { "content-type": "application/json" });
  });
  return service;
}
