/**
 * Asks the running agents whether they could restore now. An agent that cannot keeps the old data, so the plan warns
 * about it. If half of them cannot, the restore would mostly not happen, and is refused. Where an agent stages the
 * restore after the confirmation, the stage's outcome replaces this check.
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
import { ANSWER_WITHIN_MS } from "./running-agents.ts";
import { deltaParentOf } from "./store-opening.ts";
import { restartsToRestore, type SurveyedAgent } from "./survey.ts";

/** If the store hangs, every agent uses up its time limit, so a large cluster must not be asked in many rounds. */
const ASKED_AT_ONCE_MAX = 256;
/** A check that only adds a warning to the plan must not hold up the restore. */
const ADVISED_WITHIN_MS = 2000;
const CAUSES_NAMED_MAX = 5;

/**
 * - `able` and `unable` are the agent's own verdicts.
 * - `unknown`: the request failed.
 * - `unasked`: the operator may not request the check.
 */
export type AgentCheck = { readonly agent: SurveyedAgent } & (
  | { readonly verdict: "able" | "unasked" }
  | { readonly verdict: "unable" | "unknown"; readonly faults: readonly AgentFault[] }
);

/** Whether the check decides for this agent, because no stage will. */
export function isGuardedByCheck({ isDryRun, isAtOnce }: RestoreCluster, { readiness }: SurveyedAgent): boolean {
  return isDryRun === true || isAtOnce === true || restartsToRestore(readiness);
}

export async function checkAgents(
  restore: RestoreCluster,
  initial: InitialDatabase,
  running: readonly SurveyedAgent[],
): Promise<AgentCheck[]> {
  // The agents download either the parent's chain and a small delta, or a full copy that is not in the store yet.
  const parent = deltaParentOf(initial);
  const planned =
    parent === undefined
      ? { bytes: statSync(initial.database).size }
      : { checkpoint: parent.id, bytes: chainBytes(initial.branches.flat()) };
  const timeoutOf = (agent: SurveyedAgent): number =>
    isGuardedByCheck(restore, agent) ? STORE_CHECK_WITHIN_MS + ANSWER_WITHIN_MS : ADVISED_WITHIN_MS;
  return mapLimited(running, async (agent) => checkAgent(agent, planned, timeoutOf(agent)), ASKED_AT_ONCE_MAX);
}

export function faultOf(
  { name }: SurveyedAgent,
  error: { readonly code: string; readonly message: string },
): AgentFault {
  return { agent: name, code: error.code, reason: error.message.replaceAll("\n", "; ") };
}

async function checkAgent(
  agent: SurveyedAgent,
  body: Body<typeof API.checkRestore>,
  timeoutMs: number,
): Promise<AgentCheck> {
  try {
    const answer = await new PatinaClient(agent.api, { timeoutMs })
      .call(API.checkRestore, { body })
      .catch((thrown: unknown) => {
        // A dry run works without the permission that this check needs.
        if (!isDenied(asAppError(thrown))) throw thrown;
      });
    if (answer === undefined) return { agent, verdict: "unasked" };
    if (answer.obstacles.length === 0) return { agent, verdict: "able" };
    return { agent, verdict: "unable", faults: answer.obstacles.map((obstacle) => faultOf(agent, obstacle)) };
  } catch (thrown) {
    return { agent, verdict: "unknown", faults: [faultOf(agent, asAppError(thrown))] };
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
