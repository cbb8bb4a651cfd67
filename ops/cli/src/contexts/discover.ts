/**
 * Finds all agents of a fleet from one of them: the members of its cluster, the global agents, and through them every region. Agents and
 * regions that are down belong to the fleet, too: `status` has to name them, and `region restore` works on them.
 */
import { isDeepStrictEqual } from "node:util";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isUnreachable, learnApi, useCaller } from "@patina/fleet";
import { rememberedFleet, rememberFleet } from "./remembered-fleets.js";

const TIMEOUT_MS = 3000;
/** Agents of a cluster that are asked for its members. If all of them are silent, the cluster counts as down. */
const ASKED_MAX = 5;

interface Member {
  readonly nodeId: string;
  readonly state: string;
  readonly meta: { readonly api: string };
}

interface MembersDocument {
  readonly cluster: { readonly name: string };
  readonly self: Member;
  readonly members: readonly Member[];
}

/** Missing at agents of the first release. */
interface FleetDocument {
  readonly global?: readonly string[];
  readonly checkpoints?: string | null;
  readonly down?: readonly string[];
}

interface WorkersDocument {
  readonly workers?: readonly { readonly node: string; readonly worker: string }[];
}

interface Cluster {
  readonly name: string;
  readonly up: readonly FleetAgent[];
  readonly down: readonly FleetAgent[];
  readonly store: string | undefined;
  readonly routers: readonly string[];
  /** The agent that answered; undefined if none did. */
  readonly answered: string | undefined;
}

/** Throws the agent's error, and `agent-unreachable` if it does not answer and never has. */
export async function discoverFleet(url: string): Promise<Fleet> {
  const api = url.replace(/\/$/, "");
  const before = rememberedFleet(api);
  useCaller(before ?? { regions: {}, global: [] }, process.env);
  const first = await clusterAt(api).catch((thrown: unknown) => {
    if (before !== undefined && isUnreachable(thrown)) return undefined;
    const { code, message, hint } = asAppError(thrown);
    throw new AppError(
      code,
      message.includes(api) ? message : `${api}: ${message}`,
      hint === undefined ? {} : { hint },
    );
  });
  const find = async (name: string, apis: readonly string[]): Promise<Cluster> =>
    first?.name === name ? first : findCluster(name, apis, before);
  const global = await find(GLOBAL_CLUSTER, first?.routers ?? []);
  const named = (await regionsAt(global)) ?? new Map(Object.keys(before?.regions ?? {}).map((name) => [name, []]));
  if (first !== undefined && first !== global) named.set(first.name, []);
  const regions = await Promise.all([...named].map(async ([name, apis]) => find(name, apis)));
  const stores = [global, ...regions].flatMap(({ name, store }) =>
    store === undefined ? [] : [[name, store] as const],
  );
  const checkpoints = first?.store ?? stores[0]?.[1];
  // A machine that came back as a new node, or in another region, has the address of its dead predecessor.
  const taken = new Set([global, ...regions].flatMap(({ up }) => up.map((agent) => agent.api)));
  const agentsIn = ({ up, down }: Cluster): FleetAgent[] => [...up, ...down.filter((agent) => !taken.has(agent.api))];
  const fleet: Fleet = {
    regions: Object.fromEntries(
      regions.map((it) => [it.name, agentsIn(it)] as const).filter(([, agents]) => agents.length > 0),
    ),
    global: agentsIn(global),
    ...(checkpoints === undefined ? {} : { checkpoints, checkpoints_by_cluster: Object.fromEntries(stores) }),
  };
  if (!isDeepStrictEqual(fleet, before)) rememberFleet(api, fleet);
  return fleet;
}

/** A cluster as the first agent that answers knows it, or else as it was last seen. */
async function findCluster(name: string, apis: readonly string[], before: Fleet | undefined): Promise<Cluster> {
  const known = (name === GLOBAL_CLUSTER ? before?.global : before?.regions[name]) ?? [];
  const answered = new AbortController();
  const asked = [...new Set([...apis, ...known.map(({ api }) => api)])].slice(0, ASKED_MAX).map(async (api) => {
    const found = await clusterAt(api, answered.signal);
    if (found.name === name) return found;
    throw new AppError("agent-unreachable", `${api} now belongs to ${found.name}`);
  });
  try {
    return await Promise.any(asked);
  } catch {
    // The command meets the same errors, and reports them, if it needs this cluster.
    const down = known.length > 0 ? known : apis.map((api) => ({ name: new URL(api).host, api }));
    return { name, up: [], down, store: before?.checkpoints_by_cluster?.[name], routers: [], answered: undefined };
  } finally {
    answered.abort();
  }
}

async function clusterAt(api: string, signal?: AbortSignal): Promise<Cluster> {
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  const options = signal === undefined ? {} : { signal };
  const { cluster: named } = await client.request<{ cluster?: string }>("/livez", options);
  if (named !== undefined) learnApi(api, named); // Chooses the credential.
  const { cluster, self, members } = await client.request<MembersDocument>("/v1/members", options);
  const setup = await client.request<FleetDocument>("/v1/fleet", { ...options, accept: [404] });
  const { workers = [] } = await client.request<WorkersDocument>("/v1/workers", { ...options, accept: [404] });
  const names = new Map(workers.map(({ node, worker }) => [node, worker]));
  const agentsOf = (some: readonly Member[]): FleetAgent[] =>
    some
      .map(({ nodeId, meta }) => ({ name: names.get(nodeId) ?? nodeId.slice(0, 8), api: meta.api }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  const up = [self, ...members.filter(({ state }) => state === "alive" || state === "suspect")];
  const awaited = new Set(setup.down);
  const down = members.filter(({ nodeId }) => awaited.has(nodeId));
  const [store, routers] = [setup.checkpoints ?? undefined, setup.global ?? []];
  return { name: cluster.name, up: agentsOf(up), down: agentsOf(down), store, routers, answered: api };
}

/** The agents that each region has published; undefined while the global tier is down. */
async function regionsAt({ answered }: Cluster): Promise<Map<string, readonly string[]> | undefined> {
  if (answered === undefined) return undefined;
  const client = new PatinaClient(answered, { timeoutMs: TIMEOUT_MS });
  const { regions } = await client.request<{ regions: { region: string; apis: string[] }[] }>("/v1/regions");
  return new Map(regions.map(({ region, apis }) => [region, apis]));
}
