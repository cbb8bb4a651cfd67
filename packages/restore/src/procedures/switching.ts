/** Plans how the running agents switch to the restored data, and tells the operator what that means for lookups. */
import { printable } from "@patina/base";
import { type AgentCheck, faultOf } from "./agent-checks.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import { namesOf } from "./running-agents.ts";
import { restartsToRestore, type Survey, type SurveyedAgent } from "./survey.ts";

type Switching = NonNullable<RestorePlan["switching"]>;

/** The most agents of 0.7.0 that restart one after another. More of them form several lines. */
const LINE_LENGTH_MAX = 4;

export function planSwitching(
  { isAtOnce = false }: Pick<RestoreCluster, "isAtOnce">,
  { running, nodes }: Pick<Survey, "running" | "nodes">,
  checks: readonly AgentCheck[],
): Pick<RestorePlan, "switching"> {
  if (running.length === 0) return {};
  const unable = checks.flatMap((check) => (check.verdict === "unable" ? check.faults : []));
  const unchecked = checks.flatMap((check) => (check.verdict === "unknown" ? check.faults : []));
  // An agent that was not checked still reports a disk that it cannot write to.
  for (const { agent, verdict } of checks) {
    const message = diskFaultOf(agent);
    if (message !== undefined && verdict !== "unable")
      unchecked.push(faultOf(agent, { code: "store-failed", message }));
  }
  const unwritable = running.filter((agent) => diskFaultOf(agent) !== undefined);
  const restarting = running.filter(({ readiness }) => restartsToRestore(readiness));
  const unsettled = restarting.filter(({ readiness }) => readiness?.restore !== undefined);
  return {
    switching: {
      nodes: [...nodes],
      inTurns: !isAtOnce,
      ...(restarting.length > 0 && { restarting: { agents: namesOf(restarting), count: restarting.length } }),
      ...(unable.length > 0 && { unable }),
      ...(unchecked.length > 0 && { unchecked }),
      ...(unwritable.length > 0 && { unwritable: namesOf(unwritable) }),
      ...(unsettled.length > 0 && { unsettled: namesOf(unsettled) }),
    },
  };
}

function diskFaultOf({ readiness }: SurveyedAgent): string | undefined {
  return readiness?.findings?.find(({ name }) => name === "unwritable-disk")?.text;
}

/** The plan's lines about lookups and writes during the switch. */
export function switchingLines({ switching }: Pick<RestorePlan, "switching">): string[] {
  if (switching === undefined) return [];
  const { nodes, inTurns, restarting, unsettled } = switching;
  const lines: string[] = [];
  if (!inTurns && (restarting?.count ?? 0) < nodes.length)
    lines.push("warning: with --at-once, each agent refuses writes until it has built the new database");
  lines.push(...restartLines(switching), ...faultLines({ switching }));
  if (unsettled !== undefined)
    lines.push(`warning: lookups may fail, because these agents have not finished the previous restore: ${unsettled}`);
  return lines;
}

export function faultLines({ switching }: Pick<RestorePlan, "switching">): string[] {
  const { unable = [], unchecked = [] } = switching ?? {};
  return [
    ...unable.map((it) => `warning: ${it.agent} cannot restore now, and keeps the old data until it can: ${it.reason}`),
    ...unchecked.map((it) => `warning: ${it.agent} may be unable to restore: ${it.reason}`),
  ].map((line) => printable(line));
}

function restartLines({ nodes, inTurns, restarting }: Switching): string[] {
  if (restarting === undefined) return [];
  const { agents, count } = restarting;
  if (nodes.length === 1)
    return ["warning: lookups and writes fail while the only running agent restarts, because it runs 0.7.0"];
  if (!inTurns)
    return [`warning: the agents of 0.7.0 restart at once, so their lookups and writes fail meanwhile: ${agents}`];
  const lines = [
    `restart the agents of 0.7.0 in turns. Until all are back, they refuse writes, and may return the present data: ${agents}`,
  ];
  // Newer agents keep their places in the lines.
  const together = Math.min(count, Math.ceil(nodes.length / LINE_LENGTH_MAX));
  if (together > 1)
    lines.push(`warning: up to ${together} agents restart together, so lookups fail for clients that use only those`);
  return lines;
}
