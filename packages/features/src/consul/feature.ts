/** Serves Consul's catalog and health routes at a listener of their own. Manual: ops/guide/from-consul.md. */
import type { IncomingMessage } from "node:http";
import { apiRequestOf, httpProtocol } from "@patina/api";
import { addressSchema, type Feature, type ListenerAuth } from "@patina/daemon";
import { systemNow } from "@patina/system";
import type { Context } from "hono";
import { z } from "zod";
import type { RegionalContext } from "../context.js";

export { defaultConsulLimits } from "./answers.js";

const sections = {
  consul: z
    .strictObject({
      address: addressSchema,
      /** What callers without a token may do here. Defaults to `api.anonymous` if both listen on the same host. */
      anonymous: z.enum(["none", "read"]).optional(),
    })
    .optional(),
};

export const consul: Feature<RegionalContext, typeof sections> = {
  sections,
  async start({ daemon, followCatalog }, config) {
    if (config.consul === undefined) return;
    const { catalogRoutes } = await import("./catalog-routes.js");
    const { catalog, source } = followCatalog();
    const { cluster, worker = daemon.nodeId } = daemon.config;
    const host = new URL(daemon.apiUrl).hostname.replaceAll(/[[\]]/g, "");
    const api = {
      catalog,
      self: { datacenter: cluster.name, node: worker, host },
      regions: source.regions,
      mayHave: source.mayHave,
      monotonicMs: () => systemNow().monotonicMs,
    };
    await daemon.listen({
      name: "consul.address",
      ...config.consul,
      protocol: (auth) => httpProtocol(catalogRoutes({ ...api, admit: async (c) => admit(auth, c) })),
    });
  },
};

/** Consul's clients have two more ways to send a token. */
async function admit(auth: ListenerAuth, c: Context): Promise<void> {
  const request = apiRequestOf((c.env as { incoming: IncomingMessage }).incoming, auth.anonymous);
  const token = c.req.header("x-consul-token") || c.req.query("token");
  await auth.admit(token ? { ...request, authorization: `Bearer ${token}` } : request, "read", "Consul's API");
}
