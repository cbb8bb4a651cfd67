/** Takes a revocation to every agent that has to know it, because gossip does not reach an agent behind a cut. */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isNodeId, messageOf, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import {
  agentsOfCluster,
  certificateFor,
  findAgent,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  mapLimited,
} from "@patina/operator";
import { hostId } from "@patina/security";
import { note } from "../output.js";
import type { Kept } from "./issued-tokens.js";

const TELL_WITHIN_MS = 3000;

export type Revoked = Answer<typeof API.revoke>;

type Request = (client: PatinaClient) => Promise<Revoked>;

/** The first agent that answers decides. The others are then told, and named on stderr if they do not answer. */
export async function revokeAtEach(agents: readonly FleetAgent[], cluster: string, request: Request): Promise<Revoked> {
  const answer = await request(await anyAgent(agents, cluster));
  await tellEach(agents, request, "until it hears from its peers");
  return answer;
}

export async function revokeCredential(fleet: Fleet, cluster: string, id: string, keep: Kept = []): Promise<Revoked> {
  return revokeAtEach(agentsOfCluster(fleet, cluster), cluster, revocationOf(id, keep));
}

/** `api` is the host's own URL. The host may be in other hands, so it decides nothing, and gets no token. */
export async function revokeHost(
  fleet: Fleet,
  cluster: string,
  node: string,
  api: string | undefined,
): Promise<Revoked> {
  const request = revocationOf(hostId(cluster, node));
  const others = agentsOfCluster(fleet, cluster).filter((agent) => agent.api !== api);
  const [own] = await Promise.allSettled([revokeAtEach(others, cluster, request)]);
  const otherTier = cluster === GLOBAL_CLUSTER ? Object.values(fleet.regions).flat() : fleet.global;
  await tellEach(otherTier, request, "until the next heartbeat between the tiers");
  if (api !== undefined && certificateFor(fleet, cluster, process.env) !== undefined) {
    // Once the host knows, its agent stops serving outdated data.
    await request(new PatinaClient(api, { timeoutMs: TELL_WITHIN_MS })).catch(() => undefined);
  }
  if (own.status === "rejected") throw own.reason;
  return own.value;
}

export function revokedText(what: string, { tokens = [] }: Revoked): string {
  const ended = tokens.map(({ id, name, right }) => printable(`  and token ${id} (${right}) ${name}`.trimEnd()));
  return [`${what} is revoked`, ...ended, ""].join("\n");
}

/** Asks several at once, because hosts are often revoked when many of them are gone. */
async function anyAgent(agents: readonly FleetAgent[], cluster: string): Promise<PatinaClient> {
  let found: PatinaClient | undefined;
  await mapLimited(agents, async (agent) => {
    const client = found ?? (await findAgent([agent], cluster).catch(() => undefined));
    found ??= client;
  });
  return found ?? findAgent(agents.slice(0, 1), cluster); // Its error names the cause.
}

/** Every agent gets `keep`: one that has not heard of it yet would delete those tokens for all. */
function revocationOf(id: string, keep: Kept = []): Request {
  return async (client) => client.call(API.revoke, { body: { id, ...(keep.length > 0 && { keep }) } });
}

async function tellEach(agents: readonly FleetAgent[], request: Request, until: string): Promise<void> {
  await mapLimited(agents, async ({ name, api }) => {
    await request(new PatinaClient(api, { timeoutMs: TELL_WITHIN_MS })).catch((thrown: unknown) => {
      const { code, message } = asAppError(thrown);
      if (code === "row-absent") return; // Gossip has removed the token there already.
      // A credential that has revoked itself is refused by the agents that know.
      if (code === "credential-refused" && message.includes("revoked")) return;
      note(`${name} may accept it ${until}: ${messageOf(thrown)}`);
    });
  });
}

/** Throws `member-unknown`, and `bad-request` if several nodes are meant. */
export async function findHost(
  fleet: Fleet,
  cluster: string,
  given: string,
): Promise<{ node: string; api: string | undefined; worker: string | undefined }> {
  const agents = agentsOfCluster(fleet, cluster);
  const client = await findAgent(
    agents.toSorted((a, b) => Number(a.name === given) - Number(b.name === given)),
    cluster,
  );
  const { self, members, unheard = [], evicted = [], names = {} } = await client.call(API.listMembers);
  const { workers = [] } = (await client.callIfThere(API.listWorkers)) ?? {};
  const apis = new Map([self, ...members].map(({ nodeId, meta }) => [nodeId, meta.api]));
  const namedApi = agents.find(({ name }) => name === given)?.api;
  const named = [
    ...workers.flatMap(({ worker, node }) => (worker === given ? node : [])),
    ...Object.keys(names).filter((node) => names[node] === given),
    ...[...apis].flatMap(([node, api]) => (api === namedApi || URL.parse(api)?.hostname === given ? node : [])),
  ];
  const all = [...apis.keys(), ...unheard.map(({ nodeId }) => nodeId), ...evicted, ...(isNodeId(given) ? [given] : [])];
  // A short prefix could be a mistyped name, and a revocation cannot be taken back.
  const nodes = [...new Set(named.length > 0 ? named : all.filter((id) => given.length >= 8 && id.startsWith(given)))];
  const withState = (id: string): string =>
    `${id} (${[self, ...members].find(({ nodeId }) => nodeId === id)?.state ?? "no member"})`;
  const [node] = nodes;
  if (node !== undefined && nodes.length === 1)
    return { node, api: apis.get(node), worker: workers.find((it) => it.node === node)?.worker };
  if (node !== undefined)
    throw new AppError("bad-request", `${given} stands for the nodes ${nodes.map(withState).join(", ")}`, {
      hint: "Name one of them.",
    });
  throw new AppError("member-unknown", `${cluster} has no host ${given}`, {
    hint: "`patina members` lists them. A host that is no member any more needs its whole node id, or with --revoke its name in the fleet's directory.",
  });
}
