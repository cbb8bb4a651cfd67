/**
 * Finds the agents of a region that are missing from the operator's fleet directory. Hosts that enrol themselves with a
 * join token are never added to that directory, so they have to be discovered through running agents. Removing a host
 * needs them, because its revocation must reach every agent.
 */
import { PatinaClient } from "@patina/api/client";
import { isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import { type Fleet, type FleetAgent, rememberClusterOfUrl, mapLimited } from "@patina/operator";
import { selectedContext } from "../contexts/contexts.js";
import { rememberedFleet } from "../contexts/remembered-fleets.js";

const TIMEOUT_MS = 3000;
/** The maximum number of agents that are queried for the region's members in one attempt. */
const ASKED_MAX = 20;

/**
 * Returns the fleet with the region's other running members added. If all listed agents are down, the function tries
 * addresses from the routers and from the operator's context. It never queries the agent at `distrusted`, which is the
 * host being revoked. The operator's credentials must already be loaded (`useCaller`).
 */
export async function discoverEnrolledAgents(fleet: Fleet, region: string, distrusted: string): Promise<Fleet> {
  const listed = fleet.regions[region] ?? [];
  const apis = listed.map(({ api }) => api);
  const membersAtAny = async (candidates: readonly string[]): Promise<string[] | undefined> => {
    const apisToAsk = [...new Set(candidates)].filter((api) => api !== distrusted).slice(0, ASKED_MAX);
    return Promise.any(apisToAsk.map(async (api) => membersAt(api, region))).catch(() => undefined);
  };
  let running = await membersAtAny(apis);
  if (running === undefined) {
    const fallbackApis = [...(await apisKnownToRouters(fleet.global, region)), ...apisFromContext(region)];
    running = await membersAtAny(fallbackApis.filter((api) => !apis.includes(api)));
  }
  const enrolled = [...new Set(running)]
    .filter((api) => !apis.includes(api))
    .map((api) => ({ name: new URL(api).host, api }));
  // Record each new agent's region, so that requests to it use that region's credential.
  for (const { api } of enrolled) rememberClusterOfUrl(api, region);
  return { ...fleet, regions: { ...fleet.regions, [region]: [...listed, ...enrolled] } };
}

/** Returns the API URLs of the members that this agent sees running. Throws if it belongs to another cluster. */
async function membersAt(api: string, region: string): Promise<string[]> {
  rememberClusterOfUrl(api, region);
  const { cluster, self, members } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listMembers);
  if (cluster.name !== region) throw new Error(`${api} belongs to ${cluster.name}`);
  return [self, ...members].flatMap(({ state, meta }) =>
    isUpFor("work", state) && URL.canParse(meta.api) ? meta.api : [],
  );
}

/** Returns the API URLs that the region has published to the routers. */
async function apisKnownToRouters(routers: readonly FleetAgent[], region: string): Promise<string[]> {
  const answers = await mapLimited(routers, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions).catch(() => undefined),
  );
  return answers.flatMap((answer) => answer?.regions.find((it) => it.region === region)?.apis ?? []);
}

/**
 * Returns the region's addresses that earlier commands discovered through PATINA_ADDR or `patina context`. These may
 * belong to another fleet, so only HTTPS addresses are used, where the certificate proves which fleet responds.
 */
function apisFromContext(region: string): string[] {
  try {
    const url = (process.env["PATINA_ADDR"] ?? selectedContext(false)?.url)?.replace(/\/$/, "");
    if (url === undefined) return [];
    const agents = rememberedFleet(url)?.regions[region] ?? [{ api: url }];
    return agents.flatMap(({ api }) => (api.startsWith("https:") ? api : []));
  } catch {
    return []; // The context is optional here, so an invalid one must not fail the command.
  }
}
