/** Takes the hosts that a region has revoked, and answers with those of the global tier. */
import { bodyOf, leaseOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { Hono } from "hono";

export function addRevokedHostsRoute(app: Hono, { access, config }: Daemon): void {
  serve(app, API.exchangeRevokedHosts, async (c) => {
    const { isGuest, cluster: region, name = "" } = leaseOf(c).caller;
    if (isGuest !== true || region === undefined)
      throw new AppError("credential-refused", "only a member of a region can name its revoked hosts");
    const { nodes } = await bodyOf(c, API.exchangeRevokedHosts);
    await access.learnRevoked(region, nodes, name);
    return { nodes: access.revocations.hostsOf(config.cluster.name) };
  });
}
