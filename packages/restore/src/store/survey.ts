/** Asks every agent of a fleet for its store and its keys, also those that only their members know, such as enrolled hosts. */
import { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import {
  agentsOfCluster,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  isUnreachable,
  learnApi,
  mapLimited,
} from "@patina/operator";

const ANSWER_WITHIN_MS = 10_000;

export interface RunningHost extends FleetAgent {
  readonly cluster: string;
  readonly node: string;
  /** Undefined without one. */
  readonly store: string | undefined;
  /** The ids in its key file. Undefined at an agent of 0.2.0 or older. */
  readonly keys: readonly string[] | undefined;
}

export interface SilentHost extends FleetAgent {
  readonly cluster: string;
  /** Members hear it, although the command does not. */
  readonly isAlive: boolean;
  readonly reason: string;
}

export interface Survey {
  readonly running: readonly RunningHost[];
  readonly silent: readonly SilentHost[];
}

/** Throws if an agent refuses the caller. */
export async function surveyFleet(fleet: Fleet): Promise<Survey> {
  const surveys: Survey[] = [];
  for (const cluster of [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)])
    surveys.push(await surveyCluster(agentsOfCluster(fleet, cluster), cluster));
  return { running: surveys.flatMap((it) => it.running), silent: surveys.flatMap((it) => it.silent) };
}

async function surveyCluster(listed: readonly FleetAgent[], cluster: string): Promise<Survey> {
  /** By URL, whether any member hears it. */
  const heard = new Map<string, boolean>();
  const askAll = async (agents: readonly FleetAgent[]) => mapLimited(agents, async (it) => ask(it, cluster, heard));
  const first = await askAll(listed);
  const unlisted = [...heard.keys()].filter((api) => listed.every((agent) => agent.api !== api));
  for (const api of unlisted) learnApi(api, cluster);
  const all = [...first, ...(await askAll(unlisted.map((api) => ({ name: new URL(api).host, api }))))];
  // The list may have another URL of an agent than its members have.
  const byNode = new Map(all.toReversed().flatMap((it) => ("node" in it ? [[it.node, it] as const] : [])));
  return {
    running: [...byNode.values()].reverse(),
    silent: all.flatMap((it) => ("node" in it ? [] : { ...it, isAlive: heard.get(it.api) === true })),
  };
}

async function ask(
  agent: FleetAgent,
  cluster: string,
  heard: Map<string, boolean>,
): Promise<RunningHost | Omit<SilentHost, "isAlive">> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { self, members } = await client.call(API.listMembers);
    const { checkpoints, checkpoint_keys: keys, down } = await client.call(API.getFleet);
    for (const { nodeId, state, meta } of members) {
      if (state === "alive") heard.set(meta.api, true);
      else if ((state === "suspect" || down.includes(nodeId)) && !heard.has(meta.api)) heard.set(meta.api, false);
    }
    return { ...agent, cluster, node: self.nodeId, store: checkpoints ?? undefined, keys };
  } catch (thrown) {
    if (!isUnreachable(thrown)) throw thrown;
    return { ...agent, cluster, reason: messageOf(thrown) };
  }
}
