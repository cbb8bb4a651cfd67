/**
 * With a tunnel to `iad-1`, `patina status` may reach only that "entry agent". It then has two accounts of the health
 * of `iad`: what it saw itself (`direct`), and what `iad-1` reports about the whole region (`indirect`). This file
 * merges them so that each problem is reported once. For the region as a whole, the direct facts take precedence. If
 * both accounts have the same problem of an agent, the indirect one is kept.
 */
import type { AgentFacts, ClusterFacts } from "@patina/health";

export function mergeFacts(direct: ClusterFacts, indirect: ClusterFacts | undefined): ClusterFacts {
  // An agent that cannot restore its backup at startup writes the reason, `waiting`, to the backup store. If either
  // source has that reason, this host's own failure to read the store is not worth reporting.
  const waiting = direct.waiting ?? indirect?.waiting;
  return {
    ...indirect,
    ...direct,
    agents: mergeWithoutDuplicates(direct.agents, indirect?.agents ?? []),
    // This command has not probed every agent, so `agents` may leave out healthy ones.
    isAllAsked: false,
    backup: direct.backup ?? indirect?.backup,
    waiting,
    storeFailure: waiting === undefined ? direct.storeFailure : undefined,
  };
}

/**
 * Combines the direct and indirect facts about agents. The entry agent appears in both, possibly under different names,
 * so problems that the indirect report already has are dropped from the direct facts.
 */
function mergeWithoutDuplicates(direct: readonly AgentFacts[], indirect: readonly AgentFacts[]): AgentFacts[] {
  const reportedTexts = new Set(
    indirect.flatMap(({ reported = [], reasons = [] }) => [...reported.map(({ text }) => text), ...reasons]),
  );
  return [...direct.map((agent) => withoutKnownProblems(agent, reportedTexts)), ...indirect];
}

/** An agent's problems are its warnings (`reported`), and the `reasons` for which it is not ready. */
function withoutKnownProblems(agent: AgentFacts, knownTexts: ReadonlySet<string>): AgentFacts {
  const { state, reasons = [], reported: warnings = [] } = agent;
  const isKnownAsUnready = state === "unready" && reasons.some((reason) => knownTexts.has(reason));
  return {
    ...agent,
    // The agent is still unready. Calling this copy `running` keeps it from being reported a second time.
    state: isKnownAsUnready ? "running" : state,
    reported: warnings.filter(({ text }) => !knownTexts.has(text)),
  };
}
