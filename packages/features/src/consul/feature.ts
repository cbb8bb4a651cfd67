/**
 * The optional feature that lets Consul's clients discover Patina's apps through Consul's catalog and health API. If
 * the configuration has a `[consul]` section, the feature opens a separate listener for those clients. It also adds a
 * route to the agent's own API, through which registrars and workers relay Consul requests. Manual:
 * ops/guide/integrate/consul.md.
 */
import { leaseOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { addressSchema, type Feature } from "@patina/daemon";
import { parseAddress, systemNow } from "@patina/system";
import { z } from "zod";
import type { GlobalContext, RegionalContext } from "../context.js";
import { lazy } from "../on-demand.js";
import { Answers } from "./answers.js";
import { KEY_WARNING, keyWarner } from "./key-reads.js";
import { OwnRegistrations } from "./own-registrations.js";
import type { CatalogApi } from "./questions.js";

export { defaultConsulLimits } from "./limits.js";

const sections = {
  consul: z
    .strictObject({
      address: addressSchema.describe("Listens at this `HOST:PORT`."),
      anonymous: z
        .enum(["none", "read"])
        .optional()
        .describe(
          "The permission of callers without a credential. Default: `api.anonymous` if both listen on the same host.",
        ),
    })
    .optional()
    .describe("A listener for Consul's clients."),
};

export const consul: Feature<RegionalContext | GlobalContext, typeof sections> = {
  sections,
  async start(context, config) {
    // Both are created on first use, so that an agent without Consul clients does not load them.
    const getApi = lazy(async () => openApi(context));
    const getRelay = lazy(async () => {
      const { relayTo } = await import("./relay.js");
      return relayTo(await getApi(), context.routers);
    });
    serve(context.routes, API.relayConsul, async (c) => {
      const isRouter = "rib" in context; // Only a router has a `rib`, its index of apps.
      // A worker already has its region's machines. A router would have to fetch those of every region, so its operator
      // has to opt in.
      if (isRouter && config.consul === undefined)
        throw new AppError("switched-off", "this router does not answer Consul's clients", {
          hint: "Add the section [consul] to its configuration, or ask a regional agent.",
        });
      const relayRequest = await getRelay();
      return await relayRequest(c.req.query("request"), leaseOf(c), c.req.raw.signal);
    });
    if (config.consul === undefined) return;
    const [api, { consulListener }] = await Promise.all([getApi(), import("./listener.js")]);
    await context.daemon.listen({
      name: "consul.address",
      ...config.consul,
      protocol: (auth) => consulListener(api, auth),
    });
  },
};

/** Assembles everything that the Consul routes need. A router's context also has all fields of `RegionalContext`. */
function openApi({ daemon, followCatalog }: RegionalContext): CatalogApi {
  // `catalog` is the in-memory list of machines, and `source` supplies its data.
  const { catalog, source, untilLoaded } = followCatalog();
  const { cluster, gossip, worker = daemon.nodeId } = daemon.config;
  const host = new URL(daemon.apiUrl).hostname.replaceAll(/[[\]]/g, "");
  // How the agent describes itself to Consul's clients, with the host of its HTTP API.
  const self = { datacenter: cluster.name, node: worker, host };
  // Caches responses, and runs blocking queries.
  const answers = new Answers(catalog, () => systemNow().monotonicMs);
  const registrations = new OwnRegistrations(catalog, answers, self);
  daemon.onEvent((event) => {
    if (event.kind === "changed" && event.source === "local") registrations.note(event.rows);
  });
  return {
    catalog,
    untilLoaded,
    // Returns a promise that a lookup must wait for, or undefined if it can be answered at once.
    follow: ({ service }) => {
      // If this worker's replica is stale, the app is fetched from a router.
      const pendingFetch = service === undefined ? undefined : source.follow?.(catalog.appNamed(service));
      // A service that was just registered on this worker may not have reached the catalog yet.
      const pendingRegistration = registrations.pending(service);
      if (pendingRegistration === undefined) return pendingFetch;
      return pendingRegistration.then(async () => pendingFetch); // Waits for both.
    },
    answers,
    self,
    // The agent's entry in the list of nodes. Clients look it up, so it is listed even if it has no services.
    ownNode: {
      region: cluster.name,
      worker,
      host: parseAddress(gossip.advertise ?? gossip.address).host,
    },
    // Patina has no key/value store, so the operator is warned about clients that read keys.
    onKeyRead: keyWarner((key) => daemon.log.warn({ key }, KEY_WARNING)),
    regions: source.regions,
    mayHave: source.mayHave, // Tells whether the routers' index lists an app in a region.
  };
}
