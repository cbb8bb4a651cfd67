/**
 * Guards `patina workers remove` when none of the agents in the host's cluster responds. The cluster may really be
 * down, or it may be running and merely be unreachable from the operator's workstation. In the second case, removing
 * the host is dangerous: the revocation of its certificate would still reach the other tier, and cannot be reverted.
 * The routers receive each region's heartbeats, so they can tell the two cases apart.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { entryAgentOf, findRouter, type Fleet } from "@patina/operator";

const PROBE_TIMEOUT_MS = 2000;

export async function refuseIfOutOfReach(fleet: Fleet, cluster: string, name: string): Promise<void> {
  if (!(await mayBeRunningOutOfReach(fleet, cluster))) return;
  throw new AppError("region-unreachable", `this host cannot reach ${cluster}, so ${name} may still be running`, {
    hint: `Nothing was changed. Point --addr at an agent of ${cluster}. If the host is gone or compromised, add --force.`,
  });
}

async function mayBeRunningOutOfReach(fleet: Fleet, cluster: string): Promise<boolean> {
  const routerView = await findRouter(fleet)
    .then(async (router) => router.call(API.listRegions))
    .catch(() => undefined);
  if (routerView === undefined) {
    // A tunnel or a local socket reaches only one agent, which alone may explain why the others do not respond.
    const usesTunnelOrSocket = entryAgentOf(fleet) !== undefined;
    return usesTunnelOrSocket;
  }
  const region = routerView.regions.find((it) => it.region === cluster);
  // If the routers have no recent heartbeat from the region either, it really is down.
  if (region?.grade !== "fresh") return false;
  // If one of the published addresses responds, the region is reachable, and only the agents in the fleet directory are
  // down.
  const probes = region.apis.map(async (api) =>
    new PatinaClient(api, { timeoutMs: PROBE_TIMEOUT_MS }).call(API.getLiveness),
  );
  const firstResponse = await Promise.any(probes).catch(() => undefined);
  return firstResponse === undefined;
}
