/**
 * Asks every agent of a fleet which object store and which encryption keys it uses, so that a store move or a key
 * rotation leaves no host behind. Agents that are missing from the operator's files are found through their peers.
 */
import { PatinaClient } from "@patina/api/client";
import { isUpFor, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import {
  agentsOfCluster,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  isUnreachable,
  rememberClusterOfUrl,
  mapLimited,
} from "@patina/operator";

const ANSWER_WITHIN_MS = 10_000;

export interface RunningHost extends FleetAgent {
  readonly cluster: string;
  readonly node: string;
  /** The URL of the agent's object store, if it has one. */
  readonly store: string | undefined;
  /** The ids of the keys in the agent's key file. */
  readonly keys: readonly string[];
}

export interface UnreachableHost extends FleetAgent {
  readonly cluster: string;
  /** True if other members can reach the host, although this command cannot. */
  readonly isAlive: boolean;
  readonly reason: string;
}

export interface Survey {
  readonly running: readonly RunningHost[];
  readonly silent: readonly UnreachableHost[];
}

/**
 * Returns the agents that responded (`running`) and those that did not (`silent`). Throws if an agent denies access.
 */
export async function surveyFleet(fleet: Fleet): Promise<Survey> {
  const surveys: Survey[] = [];
  for (const cluster of [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)])
    surveys.push(await surveyCluster(agentsOfCluster(fleet, cluster), cluster));
  return { running: surveys.flatMap((it) => it.running), silent: surveys.flatMap((it) => it.silent) };
}

async function surveyCluster(listed: readonly FleetAgent[], cluster: string): Promise<Survey> {
  /** The members that the agents report, by URL. The value is true if any agent can reach the member. */
  const aliveByUrl = new Map<string, boolean>();
  const askAll = async (agents: readonly FleetAgent[]) =>
    mapLimited(agents, async (it) => ask(it, cluster, aliveByUrl));
  // Asking the agents in the operator's files fills `aliveByUrl`. A second round asks the members that the files lack.
  const listedResults = await askAll(listed);
  const unlisted = [...aliveByUrl.keys()].filter((api) => listed.every((agent) => agent.api !== api));
  // Record each URL's cluster, so that requests to it use that cluster's credential.
  for (const api of unlisted) rememberClusterOfUrl(api, cluster);
  const results = [...listedResults, ...(await askAll(unlisted.map((api) => ({ name: new URL(api).host, api }))))];

  // An agent may have been asked twice, if the operator and its peers know it by different URLs. Keep the first
  // response. A map keeps each key's last value, so the list is reversed on the way in, and again on the way out.
  const responses = results.filter((it) => "node" in it);
  const firstByNode = new Map(responses.toReversed().map((it) => [it.node, it]));
  const failures = results.filter((it) => "reason" in it);
  return {
    running: [...firstByNode.values()].reverse(),
    silent: failures.map((it) => ({ ...it, isAlive: aliveByUrl.get(it.api) === true })),
  };
}

/** Returns one agent's store and keys, or the `reason` why it is unreachable. Also adds its peers to `aliveByUrl`. */
async function ask(
  agent: FleetAgent,
  cluster: string,
  aliveByUrl: Map<string, boolean>,
): Promise<RunningHost | Omit<UnreachableHost, "isAlive">> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { self, members } = await client.call(API.listMembers);
    const setup = await client.call(API.getFleet);
    const { checkpoints: storeUrl, checkpoint_keys: keys, down: downButNotEvicted } = setup;
    // `isUpFor("work")` means that this agent can reach the member, which overrides other agents' reports of a failure.
    // A suspect or down member is recorded as not alive. An evicted member is ignored.
    for (const { nodeId, state, meta } of members) {
      if (isUpFor("work", state)) aliveByUrl.set(meta.api, true);
      else if ((state === "suspect" || downButNotEvicted.includes(nodeId)) && !aliveByUrl.has(meta.api))
        aliveByUrl.set(meta.api, false);
    }
    return { ...agent, cluster, node: self.nodeId, store: storeUrl ?? undefined, keys };
  } catch (thrown) {
    if (!isUnreachable(thrown)) throw thrown;
    return { ...agent, cluster, reason: messageOf(thrown) };
  }
}
