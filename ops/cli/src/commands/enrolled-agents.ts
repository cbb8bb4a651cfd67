/** Finds the agents of a region that the fleet's directory does not list, because their hosts have enrolled. */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { type Fleet, type FleetAgent, learnApi, mapLimited } from "@patina/operator";
import { contextUrl } from "../contexts/contexts.js";
import { rememberedFleet } from "../contexts/remembered-fleets.js";

const TIMEOUT_MS = 3000;
/** Agents that are asked for the region's members, besides the listed ones. */
const ASKED_MAX = 20;

/**
 * Adds the running members that any agent of the region knows. If the listed ones are down, the routers and the operator's context lead
 * to others. The agent at `distrusted` is not asked. Call `useCaller` first.
 */
export async function withEnrolled(fleet: Fleet, region: string, distrusted: string): Promise<Fleet> {
  const listed = fleet.regions[region] ?? [];
  const apis = listed.map(({ api }) => api);
  const membersAtAny = async (some: readonly string[]): Promise<string[] | undefined> => {
    const asked = [...new Set(some)].filter((api) => api !== distrusted).slice(0, ASKED_MAX);
    return Promise.any(asked.map(async (api) => membersAt(api, region))).catch(() => undefined);
  };
  const running =
    (await membersAtAny(apis)) ??
    (await membersAtAny(
      [...(await publishedBy(fleet.global, region)), ...lastSeen(region)].filter((api) => !apis.includes(api)),
    ));
  const enrolled = [...new Set(running)]
    .filter((api) => !apis.includes(api))
    .map((api) => ({ name: new URL(api).host, api }));
  for (const { api } of enrolled) learnApi(api, region);
  return { ...fleet, regions: { ...fleet.regions, [region]: [...listed, ...enrolled] } };
}

async function membersAt(api: string, region: string): Promise<string[]> {
  learnApi(api, region);
  const { cluster, self, members } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listMembers);
  if (cluster.name !== region) throw new Error(`${api} belongs to ${cluster.name}`);
  return [self, ...members].flatMap(({ state, meta }) => (state === "alive" && URL.canParse(meta.api) ? meta.api : []));
}

async function publishedBy(routers: readonly FleetAgent[], region: string): Promise<string[]> {
  const answers = await mapLimited(routers, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions).catch(() => undefined),
  );
  return answers.flatMap((answer) => answer?.regions.find((it) => it.region === region)?.apis ?? []);
}

/** The context may be another fleet's, so only addresses count at which TLS shows whose agent answers. */
function lastSeen(region: string): string[] {
  try {
    const url = (process.env["PATINA_ADDR"] ?? contextUrl(false))?.replace(/\/$/, "");
    if (url === undefined) return [];
    const agents = rememberedFleet(url)?.regions[region] ?? [{ api: url }];
    return agents.flatMap(({ api }) => (api.startsWith("https:") ? api : []));
  } catch {
    return []; // This command needs no context, so a wrong one must not stop it.
  }
}
