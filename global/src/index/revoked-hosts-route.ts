/**
 * The route with which a region and a router exchange their lists of revoked hosts. The region's publisher sends the
 * hosts that its region has revoked, and gets those of the global tier in return. Each tier can then reject the other
 * tier's revoked hosts.
 */
import { bodyOf, leaseOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { Hono } from "hono";

export function addRevokedHostsRoute(app: Hono, { access, config }: Daemon): void {
  serve(app, API.exchangeRevokedHosts, async (c) => {
    const { isGuest, cluster: region, name = "" } = leaseOf(c).caller;
    // A "guest" is an agent of another cluster. Its certificate determines the region, so it cannot revoke another
    // region's hosts.
    if (isGuest !== true || region === undefined)
      throw new AppError("credential-refused", "only a member of a region can name its revoked hosts");
    const { nodes } = await bodyOf(c, API.exchangeRevokedHosts);
    await access.learnRevoked(region, nodes, name);
    return { nodes: access.revocations.hostsOf(config.cluster.name) };
  });
}
