/** Takes the hosts that a region has revoked, and answers with those of the global tier. */
import { jsonBody, leaseOf } from "@patina/api";
import { AppError } from "@patina/base";
import { type Daemon, REVOKED_HOSTS_PATH, revokedHosts } from "@patina/daemon";
import type { Hono } from "hono";

export function addRevokedHostsRoute(app: Hono, { access, config }: Daemon): void {
  app.post(REVOKED_HOSTS_PATH, async (c) => {
    const { isGuest, cluster: region, name = "" } = leaseOf(c).caller;
    if (isGuest !== true || region === undefined)
      throw new AppError("credential-refused", "only a member of a region can name its revoked hosts");
    const parsed = revokedHosts.safeParse(await jsonBody(c));
    if (!parsed.success) throw new AppError("bad-request", "the body is not a list of node ids");
    await access.learnRevoked(region, parsed.data.nodes, name);
    return c.json({ nodes: access.revocations.hostsOf(config.cluster.name) });
  });
}
