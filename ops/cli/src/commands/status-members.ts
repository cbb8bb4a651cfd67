/** Compares one agent's view of its members with the agents that answer `patina status`. */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { type ClusterFacts, routerHostsAmong } from "@patina/health";
import { type FleetAgent, GLOBAL_CLUSTER } from "@patina/operator";
import { hostId } from "@patina/security";
import { Namesakes } from "./namesakes.js";

type Members = Answer<typeof API.listMembers>;
type Member = Members["self"];
type Facts = Pick<ClusterFacts, "revoked" | "unheard" | "cut" | "routerHosts">;

const TIMEOUT_MS = 3000;

/** One agent's view is enough: every member of a divided cluster misses the other side. */
export async function membershipFacts(
  cluster: string,
  up: readonly FleetAgent[],
  routers: readonly FleetAgent[],
): Promise<Facts> {
  for (const agent of up) {
    const client = new PatinaClient(agent.api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) continue;
    const revoked = await revokedIn(cluster, client, answer);
    const others = answer.members.filter((member) => !revoked.includes(member));
    const running = up.filter(({ api }) => revoked.some(isAt(api)) && ![answer.self, ...others].some(isAt(api)));
    const names = takenForDead([answer.self, ...others], up);
    return {
      revoked: running.map(({ name }) => name),
      unheard: await unheardIn(cluster, agent, answer),
      cut: names.length === 0 ? undefined : { by: agent.name, names },
      routerHosts: routerHostsAmong(
        enlistedApis(answer),
        cluster === GLOBAL_CLUSTER ? undefined : routers.map(({ api }) => api),
      ),
    };
  }
  return {};
}

/** Of all members that have not been evicted. Undefined for a member that gossip does not know. */
function enlistedApis({ self, members, unheard = [], evicted = [] }: Members): (string | undefined)[] {
  const enlisted = [self, ...members].filter(({ nodeId }) => !evicted.includes(nodeId));
  return [...enlisted.map(({ meta }) => meta.api), ...unheard.map(() => undefined)];
}

function isAt(api: string): (member: Member) => boolean {
  return ({ meta }) => meta.api === api;
}

/** None if the caller may not see revocations. */
async function revokedIn(cluster: string, client: PatinaClient, { members }: Members): Promise<Member[]> {
  const dead = members.filter(({ state }) => state === "dead");
  if (dead.length === 0) return [];
  const answer = await client.call(API.listRevocations).catch(() => undefined);
  const ids = new Set(answer?.revocations.map(({ id }) => id));
  return dead.filter(({ nodeId }) => ids.has(hostId(cluster, nodeId)));
}

/** Gossip has no address of such members, so they may not be among the fleet's agents. They still keep the cluster from forgetting deletions. */
async function unheardIn(
  cluster: string,
  asked: FleetAgent,
  { unheard = [] }: Members,
): Promise<NonNullable<Facts["unheard"]>> {
  if (unheard.length === 0) return [];
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  const namesakes = await Namesakes.at([asked]);
  return unheard.map(({ nodeId, worker }) => {
    const name = worker ?? nodeId.slice(0, 8);
    const removal = namesakes.removal(nodeId, cluster) ?? `patina workers remove ${name} ${where}`;
    return { name: namesakes.label(name, nodeId), removal };
  });
}

/** A new host may have the address of a dead one. */
function takenForDead(members: readonly Member[], up: readonly FleetAgent[]): string[] {
  const apisIn = (isDead: boolean): Set<string> =>
    new Set(members.filter(({ state }) => (state === "dead") === isDead).map(({ meta }) => meta.api));
  const [dead, others] = [apisIn(true), apisIn(false)];
  return up.filter(({ api }) => dead.has(api) && !others.has(api)).map(({ name }) => name);
}
