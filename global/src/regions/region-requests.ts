/**
 * Lets a router send an HTTP request to a region without choosing an agent, for example for `patina apps explain` or
 * the dashboard. The router's link (its standing connection to the region) knows which agents are responding, and one
 * of those is tried first. Others follow if it fails, or if the caller's test `isWhole` finds the response incomplete.
 */
import { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import type { RegionRequests } from "@patina/features";
import type { RegionLinks } from "@patina/router";
import { requestAny } from "@patina/view-io";

const TIMEOUT_MS = 2000;

export function regionRequests(links: RegionLinks): RegionRequests {
  return {
    isLost: (region) => links.find(region)?.contact === "lost",
    async ask(region, request, isWhole = () => true) {
      const link = links.find(region);
      if (link === undefined)
        throw new AppError("region-unreachable", `no agent address is known for region ${region}`);
      return requestAny(
        link,
        async (api) => request(new PatinaClient(api, { timeoutMs: TIMEOUT_MS, cluster: region })),
        { isWhole },
      );
    },
  };
}
