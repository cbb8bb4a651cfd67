/**
 * Asks the running agents, before the commit, whether they could restore now. An agent that cannot keeps the old data,
 * so the plan warns about it. If half of them cannot, the restore would mostly not happen, and is refused.
 */
import { statSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { STORE_CHECK_WITHIN_MS } from "@patina/backup";
import { AppError, asAppError, printable } from "@patina/base";
import { chainBytes } from "@patina/checkpoint";
import { API, type Body } from "@patina/contract";
import { isDenied, mapLimited } from "@patina/operator";
import type { InitialDatabase } from "./opening.ts";
import type { AgentFault, RestoreCluster, RestorePlan } from "./request.ts";
import { ANSWER_WITHIN_MS, type RunningAgent } from "./running-agents.ts";
import { deltaParentOf } from "./store-opening.ts";

/** If the store hangs, every agent uses up its time limit, so a large cluster must not be asked in many rounds. */
const ASKED_AT_ONCE_MAX = 256;
const CAUSES_NAMED_MAX = 5;

/**
 * - `able` and `unable` are the agent's own verdicts.
 * - `unknown`: the request failed.
 * - `unasked`: the operator may not request the check.
 */
export type AgentCheck = { readonly agent: RunningAgent } & (
  | { readonly verdict: "able" | "unasked" }
  | { readonly verdict: "unable" | "unknown"; readonly faults: readonly AgentFault[] }
);

export async function checkAgents(initial: InitialDatabase, running: readonly RunningAgent[]): Promise<AgentCheck[]> {
  // The agents download either the parent's chain and a small delta, or a full copy that is not in the store yet.
  const parent = deltaParentOf(initial);
  const planned =
    parent === undefined
      ? { bytes: statSync(initial.database).size }
      : { checkpoint: parent.id, bytes: chainBytes(initial.branches.flat()) };
  return mapLimited(running, async (agent) => checkAgent(agent, planned), ASKED_AT_ONCE_MAX);
}

async function checkAgent(agent: RunningAgent, body: Body<typeof API.checkRestore>): Promise<AgentCheck> {
  const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
  const faultOf = ({ code, message }: { readonly code: string; readonly message: string }): AgentFault => ({
    agent: agent.name,
    code,
    reason: message.replaceAll("\n", "; "),
  });
  try {
    const answer = await client
      .call(API.checkRestore, { body, timeoutMs: STORE_CHECK_WITHIN_MS + ANSWER_WITHIN_MS })
      .catch((thrown: unknown) => {
        // A dry run works without the permission that this check needs.
        if (!isDenied(asAppError(thrown))) throw thrown;
      });
    if (answer === undefined) return { agent, verdict: "unasked" };
    if (answer.obstacles.length === 0) return { agent, verdict: "able" };
    return { agent, verdict: "unable", faults: answer.obstacles.map(faultOf) };
  } catch (thrown) {
    return { agent, verdict: "unknown", faults: [faultOf(asAppError(thrown))] };
  }
}

/** Whether the restore needs `--force`. Agents that are down do not count, and those without a verdict count as able. */
export function needsForce({ switching }: Pick<RestorePlan, "switching">): boolean {
  const unable = new Set(switching?.unable?.map(({ agent }) => agent));
  return switching !== undefined && unable.size > 0 && 2 * unable.size >= switching.nodes.length;
}

/** Throws `agents-cannot-restore`. A dry run is never refused, so that it can show the whole plan. */
export function assertEnoughAgentsCanRestore(
  { cluster, isDryRun, isForced }: RestoreCluster,
  { switching }: Pick<RestorePlan, "switching">,
): void {
  if (isDryRun === true || isForced === true || !needsForce({ switching })) return;
  const { unable = [], nodes = [] } = switching ?? {};
  const agents = [...new Set(unable.map(({ agent }) => agent))];
  const causes = unable.slice(0, CAUSES_NAMED_MAX).map(({ agent, reason }) => `\n  ${agent}: ${printable(reason)}`);
  const more = unable.length > CAUSES_NAMED_MAX ? "\n  --dry-run lists the other causes" : "";
  throw new AppError(
    "agents-cannot-restore",
    `${agents.length} of ${nodes.length} running agents of ${cluster} cannot restore now:${causes.join("")}${more}`,
    {
      hint: "Nothing was changed. Fix these hosts, and run the command again. With --force, the restore starts anyway, and these agents keep the old data until they are fixed.",
      details: { agents },
    },
  );
}
