/**
 * Serves a router's list of regions, with the health of each. The list also helps during a network partition. Suppose
 * that `iad` splits into two halves, which can both still reach the routers. The response shows this in two ways:
 *
 * - Normally one agent, the publisher, sends a region's heartbeats. Now each half has one, and the two compete.
 * - If an agent of `iad` asks, it also gets the "roll call": the agents of `iad` that have recently contacted this
 *   router, and so are still running.
 */
import { admittedRequestOf, serve } from "@patina/api";
import { isMajority, isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { RollCall } from "@patina/endpoints";
import { gradeOf, Publishers } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import type { ExplainParts } from "./explain.ts";

export interface RegionListParts extends ExplainParts {
  /** The regions whose CAs this router trusts. */
  readonly publisherAuth: { readonly regions: readonly string[] };
}

export function addRegionListRoute(routes: Hono, parts: RegionListParts): void {
  const { daemon, memoryIndex, routerDriver, publisherAuth } = parts;
  const publishers = new Publishers();
  const rollCall = new RollCall(systemNow().monotonicMs);

  // Record the sender of each heartbeat, whose URL comes first in the heartbeat's list of agents.
  memoryIndex.followRegions((region) => {
    const senderUrl = memoryIndex.regions.get(region)?.apis[0];
    publishers.recordHeartbeat(region, senderUrl, systemNow().monotonicMs, reachesMostRouters(daemon));
  });

  serve(routes, API.listRegions, (c) => {
    const { isGuest: isFromOtherCluster, cluster, node } = admittedRequestOf(c).caller;
    const now = systemNow();
    const regions = [...memoryIndex.regions.values()].map((heartbeat) => {
      const { region } = heartbeat;
      const freshness = gradeOf(heartbeat, now, routerDriver.config);
      const connection = routerDriver.connectionHealthOf(region);
      const competition = publishers.of(region);
      return {
        ...heartbeat,
        ...freshness,
        ...connection,
        ...competition,
        trusted: publisherAuth.regions.includes(region),
      };
    });
    const isRegionalAgent = isFromOtherCluster === true && cluster !== undefined && node !== undefined;
    // `answer` also adds the caller to the roll call.
    const roll = isRegionalAgent ? rollCall.answer(cluster, node, now.monotonicMs) : undefined;
    return { regions: regions.sort((a, b) => (a.region < b.region ? -1 : 1)), roll };
  });
}

/** A router that cannot reach a majority of the routers may be missing a competing publisher's heartbeats. */
function reachesMostRouters(daemon: Pick<Daemon, "members" | "nodeId" | "database">): boolean {
  const alive = new Set(daemon.members().flatMap(({ nodeId, state }) => (isUpFor("work", state) ? nodeId : [])));
  const routers = daemon.database.members.voters();
  const reachable = routers.filter((node) => node === daemon.nodeId || alive.has(node));
  return isMajority(reachable.length, routers.length);
}
