/** Plans how the running agents switch to the restored data, and tells the operator what that means for lookups. */
import { PatinaClient } from "@patina/api/client";
import { TURN_LIMITS } from "@patina/backup";
import { printable } from "@patina/base";
import { API } from "@patina/contract";
import { mapLimited } from "@patina/operator";
import type { AgentCheck } from "./agent-checks.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import { ANSWER_WITHIN_MS, namesOf, runningNodes } from "./running-agents.ts";

export async function planSwitching(
  { isAtOnce = false }: RestoreCluster,
  checks: readonly AgentCheck[],
): Promise<Pick<RestorePlan, "switching">> {
  if (checks.length === 0) return {};
  const running = checks.map(({ agent }) => agent);
  const unable = checks.flatMap((check) => (check.verdict === "unable" ? check.faults : []));
  const unchecked = checks.flatMap((check) => (check.verdict === "unknown" ? check.faults : []));
  const nodes = [...(await runningNodes(running))];
  const states = await mapLimited(running, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.getReadiness).catch(() => undefined),
  );
  const diskFaults = states.map((state) => state?.findings?.find(({ name }) => name === "unwritable-disk")?.text);
  const unwritable = running.filter((_, at) => diskFaults[at] !== undefined);
  // An agent that was not checked still reports a disk that it cannot write to.
  for (const [at, { agent, verdict }] of checks.entries()) {
    const reason = diskFaults[at];
    if (reason !== undefined && verdict !== "unable")
      unchecked.push({ agent: agent.name, code: "store-failed", reason });
  }
  const unsettled = running.filter((_, at) => states[at]?.restore !== undefined);
  return {
    switching: {
      nodes,
      inTurns: !isAtOnce,
      ...(unable.length > 0 && { unable }),
      ...(unchecked.length > 0 && { unchecked }),
      ...(unwritable.length > 0 && { unwritable: namesOf(unwritable) }),
      ...(unsettled.length > 0 && { unsettled: namesOf(unsettled) }),
    },
  };
}

/** The plan's lines about lookups and writes during the switch. */
export function switchingLines({ switching }: Pick<RestorePlan, "switching">): string[] {
  if (switching === undefined) return [];
  const { unable = [], unchecked = [], unsettled } = switching;
  const lines = turnLines(switching);
  for (const { agent, reason } of unable)
    lines.push(printable(`warning: ${agent} cannot restore now, and keeps the old data until it can: ${reason}`));
  for (const { agent, reason } of unchecked)
    lines.push(printable(`warning: ${agent} may be unable to restore: ${reason}`));
  if (unsettled !== undefined)
    lines.push(`warning: lookups may fail, because these agents have not finished the previous restore: ${unsettled}`);
  return lines;
}

function turnLines({ nodes, inTurns, older }: NonNullable<RestorePlan["switching"]>): string[] {
  if (nodes.length === 1) return ["warning: lookups and writes fail while the only running agent restarts"];
  if (!inTurns) return ["warning: all agents restart at once, so lookups and writes fail until they are back"];
  const lines = ["switch them in turns: until all are back, writes are refused, and lookups return the present data"];
  const together = Math.ceil(nodes.length / TURN_LIMITS.lineLength);
  if (together > 1)
    lines.push(`warning: up to ${together} agents restart together, so lookups fail for clients that use only those`);
  if (older !== undefined)
    lines.push(`warning: lookups may fail, because these agents seem too old to wait for their turn: ${older}`);
  return lines;
}
