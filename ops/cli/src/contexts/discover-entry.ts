/**
 * Makes the first request of fleet discovery, to the entry agent: the one whose URL the user gave. That URL may be a
 * tunnel, such as `https://localhost:9000` for an agent that advertises `https://iad-1.internal:8080` (its `meta.api`).
 * This file handles the two consequences: the certificate does not match the URL, and the advertised address may not
 * work from here.
 */
import { expectName, PatinaClient, reachThrough } from "@patina/api/client";
import { asAppError, messageOf, must } from "@patina/base";
import { API } from "@patina/contract";
import { rememberClusterOfUrl } from "@patina/operator";
import { type Cluster, clusterAt, nodeAt } from "./discover-cluster.ts";
import { bindTokenForDiscovery } from "./token-cluster.ts";
import { fetchCertHostNames } from "./tunnel-names.ts";

/**
 * Queries the URL that the user gave. Behind a tunnel or a published port, the address that the agent advertises is
 * unreachable from here, or leads to another node. Later requests then keep using the given URL.
 */
export async function clusterAtGivenUrl(
  api: string,
  selected: string | undefined,
  timeoutMs: number,
): Promise<Cluster> {
  const cluster = await clusterBehindTunnel(api, async () => {
    // Over HTTPS, the next connection fails before it carries a credential if the certificate contradicts this name.
    const { cluster: name } = await new PatinaClient(api, { timeoutMs }).call(API.getLiveness);
    rememberClusterOfUrl(api, name);
    await bindTokenForDiscovery({ name, apis: [api] }, selected, timeoutMs);
    return clusterAt(api, timeoutMs);
  });
  const { nodeId, meta } = must(cluster.self, "the agent that has answered");
  // The advertised address is preferred if it works, because the given URL may be a load balancer.
  const advertisedAddressWorks = meta.api === api || (await nodeAt(meta.api, cluster.name)) === nodeId;
  return advertisedAddressWorks ? cluster : routeEntryAgentVia(cluster, api);
}

/**
 * Queries an agent. A tunnel's address is not in the agent's certificate, so after a name mismatch this retries with
 * the certificate's own names.
 */
async function clusterBehindTunnel(api: string, query: () => Promise<Cluster>): Promise<Cluster> {
  const mayBeNameMismatch = (thrown: unknown): boolean =>
    asAppError(thrown).code === "credential-refused" || messageOf(thrown).includes("altnames");
  try {
    return await query();
  } catch (firstError) {
    if (!mayBeNameMismatch(firstError)) throw firstError;
    let lastError = firstError;
    for (const name of await fetchCertHostNames(api)) {
      expectName(api, name);
      try {
        return await query();
      } catch (thrown) {
        if (!mayBeNameMismatch(thrown)) throw thrown;
        lastError = thrown;
      }
    }
    throw lastError;
  }
}

/** Routes all later requests for the entry agent through `api`, and lists that agent first. */
export function routeEntryAgentVia(cluster: Cluster, api: string): Cluster {
  const { meta } = must(cluster.self, "the agent that has answered");
  reachThrough(meta.api, api);
  rememberClusterOfUrl(meta.api, cluster.name); // The cluster determines which credential is sent.
  const entryAgents = cluster.up.filter((it) => it.api === meta.api).map((it) => ({ ...it, through: api }));
  return { ...cluster, up: [...entryAgents, ...cluster.up.filter((it) => it.api !== meta.api)] };
}
