/**
 * Asks a cluster's running agents for everything that a restore needs before it builds the new database. Later steps
 * read the survey instead of asking again, so a host that does not respond costs its timeout only here.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import type { RevokedHost } from "@patina/backup";
import { isUpFor } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, type FleetAgent, mapLimited } from "@patina/operator";
import { type ReplicaRecords, recordsAtAgent, revokedHostsOf } from "./replica-records.ts";
import type { RestoreCluster } from "./request.ts";
import { ANSWER_WITHIN_MS, describeAgent, type RunningAgent, runningNodes } from "./running-agents.ts";

/** How long a host that has already failed to respond gets, in case it has returned since. */
export const RETURNED_WITHIN_MS = 500;
/** How long a host gets that its peers consider dead. It may only be cut off from them. */
const PRESUMED_DEAD_MS = 1500;

type Readiness = Answer<typeof API.getReadiness>;

export interface SurveyedAgent extends RunningAgent {
  /** Undefined if the request has failed. */
  readonly readiness: Readiness | undefined;
}

export interface Survey {
  readonly running: readonly SurveyedAgent[];
  /** The ids of the running nodes, including those that a tunnel hides from the command. */
  readonly nodes: ReadonlySet<string>;
  /** The hosts that any running agent knows to be revoked. */
  readonly revoked: readonly RevokedHost[];
  /** The newest generation of any running agent, or 0. */
  readonly generation: number;
  /** The tokens, orders and events of the agents in that generation. */
  readonly records: readonly ReplicaRecords[];
}

/** Throws if an agent rejects the operator's credential. Hosts that did not respond to `earlier` get little time. */
export async function surveyCluster(
  { fleet, cluster }: Pick<RestoreCluster, "fleet" | "cluster">,
  earlier?: Survey,
): Promise<Survey> {
  const running = await findAgents(agentsOfCluster(fleet, cluster), cluster, earlier);
  const generation = Math.max(0, ...running.map((agent) => agent.generation));
  // Agents with the same digest have the same records, so only one of them is read.
  const agentUrlByDigest = new Map(
    running.filter((agent) => agent.generation === generation).map((it) => [it.preservedRecordsDigest, it.api]),
  );
  const [nodes, revoked, records] = await Promise.all([
    runningNodes(running),
    revokedHostsOf(running, cluster),
    mapLimited([...agentUrlByDigest.values()], recordsAtAgent),
  ]);
  return { running, nodes, revoked, generation, records: records.flat() };
}

async function findAgents(agents: readonly FleetAgent[], cluster: string, earlier?: Survey): Promise<SurveyedAgent[]> {
  let witness: PatinaClient | undefined;
  let deadUrls: Promise<string[]> | undefined;
  const isPresumedDead = async ({ api }: FleetAgent): Promise<boolean> =>
    witness !== undefined && (await (deadUrls ??= deadUrlsAt(witness))).includes(api);
  const responses = await mapLimited(agents, async (agent) => {
    const wasSilent = earlier?.running.every(({ api }) => api !== agent.api) === true;
    const ended = new AbortController();
    const options = { timeoutMs: wasSilent ? RETURNED_WITHIN_MS : ANSWER_WITHIN_MS, signal: ended.signal };
    const asking = describeAgent(agent, cluster, options);
    const givingUp = delay(PRESUMED_DEAD_MS, undefined, { signal: ended.signal }).then(async () =>
      (await isPresumedDead(agent)) ? undefined : asking,
    );
    const found = await Promise.race([asking, givingUp]).finally(() => ended.abort());
    if (found === undefined) return [];
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    witness ??= client;
    return [{ ...found, readiness: await client.readiness().catch(() => undefined) }];
  });
  return responses.flat();
}

/** A new host may have taken over a dead member's URL. */
async function deadUrlsAt(client: PatinaClient): Promise<string[]> {
  const { members = [] } = (await client.call(API.listMembers).catch(() => undefined)) ?? {};
  const upUrls = new Set(members.filter(({ state }) => isUpFor("presence", state)).map(({ meta }) => meta.api));
  return members.map(({ meta }) => meta.api).filter((url) => !upUrls.has(url));
}

/** An agent of 0.7.0 cannot stage a restore. It exits in its turn, and restores when it starts again. */
export function restartsToRestore(readiness: Pick<Readiness, "version"> | undefined): boolean {
  return readiness?.version?.startsWith("0.7.") === true;
}

/** Whether the agent has read a restore, and still serves the data from before it. */
export function isAboutToSwitch(readiness: Pick<Readiness, "restore"> | undefined): boolean {
  return readiness?.restore === "downloading" || readiness?.restore === "waiting";
}
