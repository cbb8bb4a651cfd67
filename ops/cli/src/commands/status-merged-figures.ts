/**
 * Builds a cluster's row in the table of `patina status` when the command could not reach all of its agents. There are
 * two sources: what the reached agents said about themselves (`direct`), and one agent's `report` on the whole cluster.
 */
import type { ClusterFigures, ClusterStatus } from "./status-cluster.js";
import type { IndirectReport } from "./status-reports.js";

export function mergeFigures(
  direct: ClusterStatus,
  report: IndirectReport | undefined,
  agentCounts: { readonly reached: number; readonly unreached: number },
): ClusterFigures {
  // Only the report covers the unreached agents, so it takes precedence for counting agents.
  const agents = report?.agents ?? agentCounts.reached + agentCounts.unreached;
  const ready = report?.ready ?? direct.figures.ready;
  const isReadyUnknown = report?.ready === undefined;

  // For apps and the backup, the report only fills gaps.
  const apps = direct.figures.apps ?? report?.apps;
  const backup = direct.facts.backup ?? report?.facts.backup;
  const checkpointAgeMs = direct.figures.checkpoint_age_ms ?? backup?.ageMs;
  // A missing age normally means that there is no checkpoint. If no agent was reached, there may still be one.
  const isCheckpointUnknown = checkpointAgeMs === undefined && agentCounts.reached === 0;

  // The row is also printed as JSON, where a missing number is null, and a flag appears only if it is true.
  return {
    ...direct.figures,
    agents,
    ready,
    apps: apps ?? null,
    checkpoint_age_ms: checkpointAgeMs ?? null,
    checkpoint_waiting_ms: backup?.waitingMs ?? null,
    ...(isCheckpointUnknown && { checkpoint_unknown: true }),
    unreached: agentCounts.unreached,
    ...(isReadyUnknown && { ready_unknown: true }),
  };
}
