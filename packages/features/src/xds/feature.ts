/**
 * The optional feature that pushes apps' endpoints to Envoy and gRPC clients over xDS, which is Envoy's discovery
 * protocol. This file declares the `[xds]` configuration section and the metrics, and opens the listener if the section
 * is present. Manual: ops/guide/integrate/xds.md.
 */
import { addressSchema, type Feature } from "@patina/daemon";
import { Counter, Gauge } from "@prometheus-io/client";
import { z } from "zod";
import type { RegionalContext } from "../context.ts";
import { createLoopbackRewriter } from "../own-name.ts";

const sections = {
  xds: z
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
    .describe("A listener for Envoy and gRPC clients."),
};

export const xds: Feature<RegionalContext, typeof sections> = {
  sections,
  async start({ daemon, view, ownRegion, onCallerUnknown, endpointRules: rules }, config) {
    const registers = [daemon.metrics.registry];
    const meters = {
      clients: new Gauge({ name: "patina_xds_clients", help: "Open xDS streams.", registers }),
      refusing: new Gauge({
        name: "patina_xds_refusing_clients",
        help: "xDS clients that have refused their last update, and so keep an older one.",
        registers,
      }),
      refused: new Counter({
        name: "patina_xds_refused_updates_total",
        help: "Updates that xDS clients have refused.",
        registers,
      }),
      unserved: new Counter({
        name: "patina_xds_unserved_names_total",
        help: "Names for which xDS clients got nothing: invalid ones, and those beyond a token's apps or a limit.",
        registers,
      }),
    };
    if (config.xds === undefined) return;
    // The listener reads apps' machines from `view`, and turns them into endpoints by `rules`. If this host's name
    // resolves to a loopback address, `forOthers` replaces it with one that clients on other hosts can reach.
    const { xdsProtocol } = await import("./listener.ts");
    await daemon.listen({
      name: "xds.address",
      ...config.xds,
      protocol: (auth) =>
        xdsProtocol({
          auth,
          view,
          ownRegion,
          onCallerUnknown,
          rules,
          meters,
          log: daemon.log,
          forOthers: createLoopbackRewriter(daemon),
        }),
    });
  },
};
