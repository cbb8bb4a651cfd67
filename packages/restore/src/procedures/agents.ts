/**
 * Moves a cluster's agents to the restored data, at the end of an operator's restore. By then, the restore has recorded
 * a new generation (the numbered period between two restores) in the object store. This file polls each agent, and
 * prints its progress.
 */
import { setTimeout as delay } from "node:timers/promises";
import { printable } from "@patina/base";
import { agentsOfCluster, type FleetAgent, mapLimited } from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { AgentPoller, type Progress } from "./agent-progress.ts";
import { quarantinedDataDirOf } from "./local-agents.ts";
import type { OvertakingWatch } from "./overtaken.ts";
import { Patience } from "./patience.ts";
import type { RestoreCluster, RestorePlan, RestoredAgent } from "./request.ts";

const POLL_MS = 250;
const UNREACHABLE = "is unreachable; it restores itself when it starts";

interface Followed {
  readonly agent: FleetAgent;
  readonly poller: AgentPoller;
  /** Only agents that are known to be running are waited for. Any other agent is added as soon as it responds. */
  isAwaited: boolean;
  progress?: Progress;
  /** The poll that is under way. */
  polling?: Promise<void> | undefined;
}

/**
 * Tells every reachable agent about the new generation, including any that appears meanwhile, and waits until each is
 * ready in it, or is not worth waiting for. `launched` has the URLs of agents that have just been started. Throws
 * `checkpoint-conflict` if a later restore overtakes this one.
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
  const awaitedUrls = new Set([...plan.running, ...launched]);
  const followed = agents.map((agent): Followed => ({
    agent,
    poller: new AgentPoller(agent, plan),
    isAwaited: awaitedUrls.has(agent.api),
  }));
  const patience = new Patience(plan, monotonicMs());
  try {
    for (; ; await delay(POLL_MS)) {
      const pending = followed.filter(({ progress }) => progress?.condition !== "ready");
      await mapLimited(pending, async (it) => {
        it.polling ??= pollAndReport(it, patience, say).finally(() => (it.polling = undefined));
        // Each poll of a dead host runs into its timeout, which must not delay the news of the other agents.
        if (it.progress?.condition !== "silent") await it.polling;
      });
      await watch.poll(Math.max(0, ...pending.map(({ progress }) => progress?.laterGeneration ?? 0)));
      if (patience.isOver) break;
    }
  } finally {
    for (const { poller } of followed) poller.close();
  }
  return followed.map((it) => ({
    agent: it.agent.name,
    ...outcomeOf(it),
    quarantine: quarantinedDataDirOf(it.agent, plan.generation), // Where the agent's replaced data is kept.
  }));
}

async function pollAndReport(followed: Followed, patience: Patience, say: RestoreCluster["say"]): Promise<void> {
  const { agent, poller } = followed;
  const askedMs = monotonicMs();
  const progress = await poller.poll();
  if (poller.isClosed) return;
  followed.isAwaited ||= progress.condition !== "silent";
  if (followed.isAwaited) patience.observe(agent.api, progress.condition, askedMs);
  // A finding's text may change with every attempt, and the result quotes the last one.
  const isStillStuck = progress.condition === "stuck" && followed.progress?.condition === "stuck";
  if (followed.progress?.text !== progress.text && !isStillStuck)
    say(printable(`${agent.name} ${followed.isAwaited ? progress.text : UNREACHABLE}`));
  followed.progress = progress;
}

function outcomeOf({ isAwaited, progress }: Followed): Pick<RestoredAgent, "state" | "reason"> {
  if (!isAwaited || progress === undefined) return { state: "unreachable" };
  if (progress.condition === "ready") return { state: "begun anew" };
  return { state: "not back", reason: progress.condition === "silent" ? "does not respond" : progress.text };
}
