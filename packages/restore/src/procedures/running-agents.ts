/**
 * Finds out which agents of a cluster are running, as the first step of an operator's restore. Each agent reports its
 * generation (the numbered period between two restores), and a digest of each table. Agents with equal digests have the
 * same rows, so later steps read only one of them.
 */
import { type CallOptions, PatinaClient } from "@patina/api/client";
import { isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import { MEMBERS_TABLE_NAME, ORDERS, SCHEMAS_TABLE_NAME, TOKENS } from "@patina/database";
import { agentsOfCluster, type Fleet, type FleetAgent, isUnreachable, mapLimited } from "@patina/operator";
import { INDEX_TABLES } from "@patina/router";

export interface RunningAgent extends FleetAgent {
  readonly node: string;
  readonly generation: number;
  /** A digest of the records that survive a restore: tokens, drains and events. */
  readonly preservedRecordsDigest: string;
  /** The same without the events: only what operators have ordered, namely tokens, revocations and drains. */
  readonly ordersDigest: string;
  /** A digest of the applied schema and the user's tables, which excludes the global index. */
  readonly userDataDigest: string;
}

export const ANSWER_WITHIN_MS = 5000;
/** A generation check gets more time, because the agent has to query the object store. */
const CHECK_WITHIN_MS = 30_000;
const NAMED_MAX = 5;

/** Returns the cluster's running agents. Throws if an agent rejects the operator's credential. */
export async function findRunningAgents(fleet: Fleet, cluster: string): Promise<RunningAgent[]> {
  const responses = await mapLimited(agentsOfCluster(fleet, cluster), async (agent) => describeAgent(agent, cluster));
  return responses.filter((agent) => agent !== undefined);
}

/** Reads an agent's generation and digests. Undefined if it is unreachable, or belongs to another cluster. */
export async function describeAgent(
  agent: FleetAgent,
  clusterName: string,
  options: CallOptions = {},
): Promise<RunningAgent | undefined> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { node, cluster, tables } = await client.call(API.getDigest, options);
    if (cluster.name !== clusterName) return undefined;
    // Revocations are stored in the table of tokens, drains in that of orders, and events in that of members.
    const ordersDigest = [tables[TOKENS.table], tables[ORDERS.table]].join();
    return {
      ...agent,
      node,
      generation: cluster.generation,
      preservedRecordsDigest: [ordersDigest, tables[MEMBERS_TABLE_NAME]].join(),
      ordersDigest,
      userDataDigest: Object.entries(tables)
        .flatMap(([table, digest]) => (isUserData(table) ? `${table} ${digest}` : []))
        .sort()
        .join(),
    };
  } catch (thrown) {
    if (isUnreachable(thrown)) return undefined;
    throw thrown;
  }
}

function isUserData(table: string): boolean {
  return table === SCHEMAS_TABLE_NAME || !(table.startsWith("_patina_") || INDEX_TABLES.includes(table));
}

/**
 * The ids of the running nodes. If the command reaches the cluster through a tunnel, it has to ask the agent at the
 * tunnel's end about the others.
 */
export async function runningNodes(running: readonly RunningAgent[]): Promise<Set<string>> {
  const tunnelAgent = running.find(({ through }) => through !== undefined);
  const nodes = new Set(running.map(({ node }) => node));
  if (tunnelAgent === undefined) return nodes;
  const { members } = await new PatinaClient(tunnelAgent.api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.listMembers);
  for (const { nodeId, state } of members) {
    const isRunning = isUpFor("work", state);
    if (isRunning) nodes.add(nodeId);
  }
  return nodes;
}

/**
 * Makes the agent read the newest generation in its store, and returns that number. The agent switches to it
 * if it is in an older one.
 */
export async function triggerGenerationCheck({ api }: FleetAgent, signal: AbortSignal): Promise<number> {
  const client = new PatinaClient(api, { timeoutMs: CHECK_WITHIN_MS });
  return (await client.call(API.checkGeneration, { signal })).generation ?? 0;
}

/** Lists agents for a message, as in "a, b, c, d, e and 2 more". */
export function namesOf(agents: readonly FleetAgent[]): string {
  const more = agents.length > NAMED_MAX ? ` and ${agents.length - NAMED_MAX} more` : "";
  const names = agents.map(({ name }) => name).sort();
  return names.slice(0, NAMED_MAX).join(", ") + more;
}
