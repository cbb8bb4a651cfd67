/**
 * Moves a cluster's agents to the restored data, at the end of an operator's restore. By then, the restore has recorded
 * a new generation (the numbered period between two restores) in the object store. This file polls each agent, and
 * prints its progress through these states:
 *
 *   1. It is in an old generation. The command tells it to check the store.
 *   2. It downloads the checkpoint, and waits for its turn. The agents arrange the turns among themselves.
 *   3. It restarts, and does not respond meanwhile.
 *   4. It has the data, and is waiting for the other members.
 *   5. It is ready.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { TURN_LIMITS } from "@patina/backup";
import { AppError, asAppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOfCluster, type FleetAgent, mapLimited, isUnreachable } from "@patina/operator";
import { systemNow } from "@patina/system";
import { quarantinedDataDirOf } from "./local-agents.js";
import type { OvertakingWatch } from "./overtaken.js";
import type { RestoreCluster, RestorePlan, RestoredAgent } from "./request.js";
import { namesOf, describeAgent, triggerGenerationCheck, ANSWER_WITHIN_MS } from "./running-agents.js";

/** An agent gets this long to restart, plus the time to download the checkpoint at `BYTES_PER_MS_MIN`. */
const RESTART_WITHIN_MS = 300_000;
const BYTES_PER_MS_MIN = 1000;
const POLL_MS = 250;

const READY = "is ready";
const RESTARTING = "is restarting from the checkpoint";
const STAGES = {
  downloading: "is downloading the checkpoint, and still serves lookups",
  waiting: "is waiting for its turn, and still serves lookups",
  settling: "has the data, and is waiting for the other agents and their writers",
} as const;
const UNREACHABLE = "is unreachable; it restores itself when it starts";

/**
 * Tells every reachable agent about the new generation, including any that appears meanwhile, and waits until they are
 * ready in it. `launched` has the URLs of agents that have just been started. Throws `agent-unreachable` on a timeout,
 * and `checkpoint-conflict` if a later restore overtakes this one.
 */
export async function switchAgentsToGeneration(
  restore: RestoreCluster,
  plan: RestorePlan,
  launched: readonly string[],
  watch: OvertakingWatch,
): Promise<RestoredAgent[]> {
  const { fleet, cluster, say } = restore;
  if (restore.isAtOnce === true && plan.switching?.inTurns === true)
    say("--at-once has no effect, because the earlier run has already told the agents to take turns");
  const listed = agentsOfCluster(fleet, cluster);
  // Include the agents that were running when the plan was made, because their peers may not list them while they
  // restart.
  const unlisted = plan.running.filter((api) => listed.every((agent) => agent.api !== api));
  const agents: FleetAgent[] = [...listed, ...unlisted.map((api) => ({ name: new URL(api).host, api }))];
  // Only agents that are known to be running are waited for. Any other agent is added as soon as it responds.
  const awaitedUrls = new Set([...plan.running, ...launched]);
  const states = new Map<FleetAgent, string>();
  const told = new Set<FleetAgent>();
  const pending = (): FleetAgent[] => agents.filter((agent) => states.get(agent) !== READY);
  const deadlineMs = systemNow().monotonicMs + TURN_LIMITS.settleMs + RESTART_WITHIN_MS + plan.bytes / BYTES_PER_MS_MIN;
  for (;;) {
    let newestSeen = plan.generation;
    await mapLimited(pending(), async (agent) => {
      const state = await advance(agent, plan, told);
      if (typeof state === "object") {
        newestSeen = Math.max(newestSeen, state.laterGeneration);
        return;
      }
      if (state !== undefined) awaitedUrls.add(agent.api);
      const stateIfSilent = awaitedUrls.has(agent.api) ? RESTARTING : UNREACHABLE;
      const text = state ?? stateIfSilent;
      if (states.get(agent) !== text) say(`${agent.name} ${text}`);
      states.set(agent, text);
    });
    await watch.poll(newestSeen);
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
    quarantine: quarantinedDataDirOf(agent, plan.generation), // Where the agent's replaced data is kept.
  }));
}

/**
 * Prompts the agent to switch if it has not yet, and describes its progress, unless it knows of a later generation.
 * Returns undefined if it does not respond.
 */
async function advance(
  agent: FleetAgent,
  { cluster, generation }: RestorePlan,
  told: Set<FleetAgent>,
): Promise<string | { readonly laterGeneration: number } | undefined> {
  try {
    const runningAgent = await describeAgent(agent, cluster);
    if (runningAgent === undefined) return undefined;
    if (runningAgent.generation > generation) return { laterGeneration: runningAgent.generation };
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { ready, restore: stage } = await client.call(API.getReadiness);
    // Even a waiting agent is told once, because it may be waiting for an earlier restore.
    const isInLine = told.has(agent) && (stage === "downloading" || stage === "waiting");
    if (runningAgent.generation < generation && !isInLine) {
      told.add(agent);
      const found = await triggerGenerationCheck(agent, new AbortController().signal);
      if (found > generation) return { laterGeneration: found };
      if (found === generation) return `has found generation ${generation}`;
      return `finds no generation ${generation}: compare its checkpoint.store with this command's`;
    }
    if (stage !== undefined) return STAGES[stage];
    return ready ? READY : "has the data, and is looking for the other members";
  } catch (thrown) {
    return isUnreachable(thrown) ? RESTARTING : `answers ${asAppError(thrown).code}: ${messageOf(thrown)}`;
  }
}
