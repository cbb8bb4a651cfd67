/**
 * Asks a cluster's running agents for everything that a restore needs before it builds the new database. Later steps
 * read the survey instead of asking again, so a host that does not respond costs its timeout only here.
 */
import { PatinaClient } from "@patina/api/client";
import type { RevokedHost } from "@patina/backup";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, mapLimited } from "@patina/operator";
import { type ReplicaRecords, recordsAtAgent, revokedHostsOf } from "./replica-records.ts";
import type { RestoreCluster } from "./request.ts";
import { ANSWER_WITHIN_MS, describeAgent, type RunningAgent, runningNodes } from "./running-agents.ts";

/** How long a host that has already failed to respond gets, in case it has returned since. */
export const RETURNED_WITHIN_MS = 500;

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
  const responses = await mapLimited(agentsOfCluster(fleet, cluster), async (agent) => {
    const wasSilent = earlier?.running.every(({ api }) => api !== agent.api) === true;
    const found = await describeAgent(agent, cluster, { timeoutMs: wasSilent ? RETURNED_WITHIN_MS : ANSWER_WITHIN_MS });
    if (found === undefined) return [];
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    return [{ ...found, readiness: await client.readiness().catch(() => undefined) }];
  });
  const running = responses.flat();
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

/** An agent of 0.7.0 cannot stage a restore. It exits in its turn, and restores when it starts again. */
export function restartsToRestore(readiness: Pick<Readiness, "version"> | undefined): boolean {
  return readiness?.version?.startsWith("0.7.") === true;
}

/** Whether the agent has read a restore, and still serves the data from before it. */
export function isAboutToSwitch(readiness: Pick<Readiness, "restore"> | undefined): boolean {
  return readiness?.restore === "downloading" || readiness?.restore === "waiting";
}
