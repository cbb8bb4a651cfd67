/**
 * The optional feature that lets Consul's clients discover Patina's apps through Consul's catalog and health API. If
 * the configuration has a `[consul]` section, the feature opens a separate listener for those clients. It also adds a
 * route to the agent's own API, through which registrars and workers relay Consul requests. Manual:
 * ops/guide/integrate/consul.md.
 */
import { admittedRequestOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { addressSchema, type Feature } from "@patina/daemon";
import { parseAddress, systemNow } from "@patina/system";
import { z } from "zod";
import type { GlobalContext, RegionalContext } from "../context.ts";
import { lazy } from "../on-demand.ts";
import { Answers } from "./answers.ts";
import { KEY_WARNING, keyWarner } from "./key-reads.ts";
import { OwnRegistrations } from "./own-registrations.ts";
import type { CatalogApi } from "./questions.ts";

export { defaultConsulLimits } from "./limits.ts";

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
    // The API and the relay are created on first use, so an agent without Consul clients never loads them.
    const getApi = lazy(async () => openApi(context));
    const getRelay = lazy(async () => {
      const { relayTo } = await import("./relay.ts");
      return relayTo(await getApi(), context.routers, (listener) => context.daemon.frontend.onHold(listener));
    });
    serve(context.routes, API.relayConsul, async (c) => {
      const isRouter = "memoryIndex" in context;
      // A worker already has its region's machines. A router would have to fetch the machines of every region, so a
      // router answers only if its operator has opted in.
      if (isRouter && config.consul === undefined)
        throw new AppError("switched-off", "this router does not answer Consul's clients", {
          hint: "Add the section [consul] to its configuration, or ask a regional agent.",
        });
      const relayRequest = await getRelay();
      return await relayRequest(c.req.query("request"), admittedRequestOf(c), c.req.raw.signal);
    });
    if (config.consul === undefined) return;
    const [api, { consulListener }] = await Promise.all([getApi(), import("./listener.ts")]);
    await context.daemon.listen({
      name: "consul.address",
      ...config.consul,
      protocol: (auth) => consulListener(api, auth),
    });
  },
};

/** Assembles everything that the Consul routes need. Routers call this too: their context has the same fields. */
function openApi({ daemon, followCatalog, onCallerUnknown }: RegionalContext): CatalogApi {
  // `catalog` is the in-memory list of machines, and `source` supplies its data.
  const { catalog, source, untilLoaded } = followCatalog();
  const { cluster, gossip, worker = daemon.nodeId } = daemon.config;
  const host = new URL(daemon.apiUrl).hostname.replaceAll(/[[\]]/g, "");
  // The agent's description in `/v1/agent/self`.
  const self = { datacenter: cluster.name, node: worker, host };
  // Caches responses, and runs blocking queries.
  const answers = new Answers(
    catalog,
    () => systemNow().monotonicMs,
    (listener) => daemon.frontend.onHold(listener),
  );
  const registrations = new OwnRegistrations(catalog, answers, self);
  // Track the services that this agent registers, so that a lookup can wait until the catalog has them.
  daemon.onEvent((event) => {
    if (event.kind === "changed" && event.source === "local") registrations.trackLocalWrite(event.rows);
  });
  return {
    catalog,
    untilLoaded,
    // Runs before each lookup. Returns a promise if the lookup must wait for newer data, and otherwise undefined.
    subscribeAndCatchUp: ({ service }) => {
      // If this worker's database is stale, the worker fetches the app from a router or a peer.
      const pendingFetch = service === undefined ? undefined : source.follow?.(catalog.appNamed(service));
      // A service that was just registered on this worker may not have reached the catalog yet.
      const pendingRegistration = registrations.pending(service);
      if (pendingRegistration === undefined) return pendingFetch;
      return pendingRegistration.then(async () => pendingFetch); // Waits for both.
    },
    hold: source.hold,
    onCallerUnknown,
    answers,
    self,
    // The agent's entry in the list of nodes. It has the host of the gossip address, whereas `self` has the API's host.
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
