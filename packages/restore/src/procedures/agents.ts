/**
 * The parts of an operator's restore that talk to the cluster's agents. Beforehand, they find the running agents, and
 * check that the object store and the cluster's state suit the request. The restore then starts a new generation (the
 * numbered period between two restores) in the store. Afterwards, `switchAgentsToGeneration` prompts each agent to
 * restart from it, and waits until they are ready.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor, messageOf } from "@patina/base";
import { claimStore, foreignStore, newestGeneration, type ObjectStore, checkOwnership } from "@patina/checkpoint";
import { API } from "@patina/contract";
import {
  agentsOfCluster,
  entryAgentOf,
  type Fleet,
  type FleetAgent,
  isUnreachable,
  mapLimited,
  outOfReach,
} from "@patina/operator";
import { INDEX_TABLES } from "@patina/placement";
import { MEMBERS_TABLE_NAME, ORDERS, SCHEMAS_TABLE_NAME, TOKENS } from "@patina/database";
import { systemNow } from "@patina/system";
import { quarantineOf, refuseLocalData } from "./local-agents.js";
import type { RestoreCluster, RestoredAgent, RestorePlan } from "./request.js";
import { answersRouters } from "./routers.js";

/** An agent that has responded. Its digests let the restore read only one of several agents that have the same data. */
export interface RunningAgent extends FleetAgent {
  readonly node: string;
  readonly generation: number;
  /** A digest of the records that survive a restore: tokens, drains and events. */
  readonly lastingDigest: string;
  /** A digest of only the tokens, revocations and drains. */
  readonly ordersDigest: string;
  /** A digest of the applied schema and the user's tables, which excludes the global index. */
  readonly userDataDigest: string;
}

const ANSWER_WITHIN_MS = 5000;
/** A generation check gets more time, because the agent has to query the object store. */
const CHECK_WITHIN_MS = 30_000;
/** An agent gets this long to restart, plus the time to download the checkpoint at `BYTES_PER_MS_MIN`. */
const RESTART_WITHIN_MS = 300_000;
const BYTES_PER_MS_MIN = 1000;
const POLL_MS = 250;

/** Returns the cluster's running agents. Throws if an agent rejects the operator's credential. */
export async function askAgents(fleet: Fleet, cluster: string): Promise<RunningAgent[]> {
  const responses = await mapLimited(agentsOfCluster(fleet, cluster), async (agent) => describeAgent(agent, cluster));
  return responses.filter((agent) => agent !== undefined);
}

/** Reads an agent's generation and digests. Undefined if it is unreachable, or belongs to another cluster. */
async function describeAgent(agent: FleetAgent, clusterName: string): Promise<RunningAgent | undefined> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { node, cluster, tables } = await client.call(API.getDigest);
    if (cluster.name !== clusterName) return undefined;
    const ordersDigest = [tables[TOKENS.table], tables[ORDERS.table]].join();
    return {
      ...agent,
      node,
      generation: cluster.generation,
      lastingDigest: [ordersDigest, tables[MEMBERS_TABLE_NAME]].join(),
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
  const membership =
    tunnelAgent && (await new PatinaClient(tunnelAgent.api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.listMembers));
  const alive = membership?.members.flatMap(({ nodeId, state }) => (isUpFor("work", state) ? nodeId : [])) ?? [];
  return new Set([...running.map(({ node }) => node), ...alive]);
}

/**
 * Makes the agent read the newest generation in its store, and returns that number. The agent restarts if it is in an
 * older generation.
 */
async function checkGeneration({ api }: FleetAgent): Promise<number> {
  const client = new PatinaClient(api, { timeoutMs: CHECK_WITHIN_MS });
  return (await client.call(API.checkGeneration)).generation ?? 0;
}

/** Throws `store-foreign` if the operator's files or the running agents show that the store is another fleet's. */
export async function refuseForeignStore(
  { cluster, claimant, isDryRun }: Pick<RestoreCluster, "cluster" | "claimant" | "isDryRun">,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<void> {
  const evidence = { ...claimant, nodes: [...claimant.nodes, ...running.map(({ node }) => node)] };
  // Both functions return the same verdict, but `claimStore` may also record the ownership in the store.
  const ownership = await (isDryRun === true ? checkOwnership : claimStore)(objects, cluster, evidence);
  if (ownership === "own") return;
  // The rejection is final if the operator's CAs do not match. It is also final for `unproven`, which means that the
  // store has neither an owner record nor any write of this cluster's members.
  if (claimant.authorities.length > 0 || ownership === "unproven") throw foreignStore(objects, cluster);
  // An operator who has only a token has no CA with which to prove ownership, so let an agent check the store. An agent
  // in an old generation restarts when it is asked, so a dry run must not ask such an agent.
  const storeGeneration = await newestGeneration(objects, cluster);
  const agentToAsk = running.find(({ generation }) => isDryRun !== true || generation >= storeGeneration);
  if (agentToAsk !== undefined) await checkGeneration(agentToAsk);
}

/** Throws unless the cluster is in the state that the request expects. */
export async function assertClusterState(restore: RestoreCluster, running: readonly RunningAgent[]): Promise<void> {
  const { fleet, cluster, mode, isDryRun, from } = restore;
  const tunnelAgent = entryAgentOf(fleet);
  // A rollback needs a running agent. The only exception is a dry run of an index rebuild, which has no `from`.
  if (mode === "rollback" && running.length === 0 && (isDryRun !== true || from !== undefined)) {
    if (tunnelAgent !== undefined && tunnelAgent.cluster !== cluster) throw outOfReach(tunnelAgent, cluster);
    throw new AppError("region-unreachable", `no agent of ${cluster} answers`, {
      hint: "Are they running, and is the port open? `restore` works without them.",
    });
  }
  if (isDryRun === true || mode === "rollback") return;
  // Only the mode `restore` rejects a running cluster. `isRunning` is undefined if neither an agent nor a router
  // responds. Through a tunnel, that is no evidence that the cluster is down.
  const isRunning = mode === "restore" && (running.length > 0 || (await answersRouters(fleet, cluster)));
  if (isRunning === undefined && tunnelAgent !== undefined)
    throw outOfReach(tunnelAgent, cluster, "Nothing was changed. --replace restores it whether it runs or not.");
  if (isRunning === true) {
    const who = namesOf(running) || "it answers the routers, though not this host";
    throw new AppError("data-dir-not-empty", `${cluster} is running (${who}), so nothing was changed`, {
      hint: "Agents with empty disks restore themselves. --replace takes a running cluster back to the checkpoint; --dry-run shows what that changes.",
    });
  }
  refuseLocalData(restore, new Set(running.map(({ api }) => api)));
}

const NAMED_MAX = 5;

export function namesOf(agents: readonly FleetAgent[]): string {
  const more = agents.length > NAMED_MAX ? ` and ${agents.length - NAMED_MAX} more` : "";
  return (
    agents
      .slice(0, NAMED_MAX)
      .map(({ name }) => name)
      .join(", ") + more
  );
}

/**
 * Tells every reachable agent about the new generation, including any that appears meanwhile, and waits until they are
 * ready in it. `launched` has the URLs of agents that have just been started. Throws `agent-unreachable` on a timeout.
 */
export async function switchAgentsToGeneration(
  restore: RestoreCluster,
  plan: RestorePlan,
  launched: readonly string[],
): Promise<RestoredAgent[]> {
  const { fleet, cluster, say } = restore;
  const listed = agentsOfCluster(fleet, cluster);
  // Include the agents that were running when the plan was made, because their peers may not list them while they
  // restart.
  const unlisted = plan.running.filter((api) => listed.every((agent) => agent.api !== api));
  const agents: FleetAgent[] = [...listed, ...unlisted.map((api) => ({ name: new URL(api).host, api }))];
  // Only agents that are known to be running are waited for. Any other agent is added as soon as it responds.
  const awaitedUrls = new Set([...plan.running, ...launched]);
  const states = new Map<FleetAgent, string>();
  const pending = (): FleetAgent[] => agents.filter((agent) => states.get(agent) !== READY);
  const deadlineMs = systemNow().monotonicMs + RESTART_WITHIN_MS + plan.bytes / BYTES_PER_MS_MIN;
  for (;;) {
    await mapLimited(pending(), async (agent) => {
      const state = await advance(agent, plan);
      if (state !== undefined) awaitedUrls.add(agent.api);
      const text =
        state ?? (awaitedUrls.has(agent.api) ? RESTARTING : "is unreachable; it restores itself when it starts");
      if (states.get(agent) !== text) say(`${agent.name} ${text}`);
      states.set(agent, text);
    });
    const late = pending().filter(({ api }) => awaitedUrls.has(api));
    if (late.length === 0) break;
    if (systemNow().monotonicMs > deadlineMs) {
      throw new AppError("agent-unreachable", `not ready in generation ${plan.generation}: ${namesOf(late)}`, {
        hint: "The agent's log says why. Fix the cause, then start the agent: it resumes on its own.",
      });
    }
    await delay(POLL_MS);
  }
  return agents.map((agent) => ({
    agent: agent.name,
    state: states.get(agent) === READY ? "begun anew" : "unreachable",
    quarantine: quarantineOf(agent, plan.generation),
  }));
}

const READY = "is ready";
const RESTARTING = "is restarting and fetching the checkpoint";

/**
 * Prompts the agent to switch if it has not yet, and describes its progress. Returns undefined if it does not respond.
 */
async function advance(agent: FleetAgent, { cluster, generation }: RestorePlan): Promise<string | undefined> {
  try {
    const runningAgent = await describeAgent(agent, cluster);
    if (runningAgent === undefined) return undefined;
    if (runningAgent.generation < generation) {
      if ((await checkGeneration(agent)) >= generation) return RESTARTING;
      return `finds no generation ${generation}: compare its checkpoint.store with this command's`;
    }
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { ready } = await client.call(API.getReadiness);
    return ready ? READY : "has the data, and is looking for the other members";
  } catch (thrown) {
    return isUnreachable(thrown) ? RESTARTING : `answers ${asAppError(thrown).code}: ${messageOf(thrown)}`;
  }
}
