/**
 * Converts API responses into the facts from which `judgeFleet` derives a fleet's findings. There are three kinds of
 * response: an agent's `/readyz`, an agent's report on its cluster, and a router's overview of the regions. The
 * interfaces here declare only the fields that are needed.
 */
import {
  type AgentFacts,
  type Backup,
  type ClusterFacts,
  type FleetFacts,
  GLOBAL,
  type LocalAppsRecord,
  type SomeNames,
  type UnhealthyApps,
  type Reported,
} from "./facts.ts";
import { isSupported, oldRelease } from "./releases.ts";
import { count } from "./words.ts";

interface Readiness {
  readonly version?: string | undefined;
  readonly warnings?: readonly string[] | undefined;
  readonly problems?: readonly string[] | undefined;
  readonly findings?: readonly Reported[] | undefined;
}

/** One agent's summary of its cluster. */
export interface Report {
  /** The name of the reporting agent. */
  readonly by: string;
  /** The number of workers in each state. */
  readonly workers: Readonly<Partial<Record<string, number>>>;
  /** Details of workers that are not running normally. `workers` may count more than are listed here. */
  readonly unwell?:
    | readonly (Pick<AgentFacts, "forMs" | "reasons" | "successor" | "removal" | "traffic"> & {
        readonly worker: string;
        readonly state: string;
      })[]
    | undefined;
  /** The findings that the cluster's agents report about themselves. */
  readonly notices: readonly {
    readonly worker: string;
    readonly text: string;
    readonly isProblem?: boolean | undefined;
    readonly name?: string | undefined;
    readonly severity?: Reported["severity"] | undefined;
    readonly agents?: number | undefined;
  }[];
  readonly checkpoints: Backup | null;
  /** The cluster's hosts on which a router runs. */
  readonly routerHosts?: readonly string[] | undefined;
  readonly localApps?: LocalAppsRecord | undefined;
  /** The agents that are too old for local apps. A report without this field comes from such an agent. */
  readonly beforeLocalApps?: SomeNames | undefined;
}

/** A router's summary of a region. */
export interface Overview {
  readonly region: string;
  /** `fresh` unless the region's heartbeat is overdue. */
  readonly grade: string;
  /** The age of the region's last heartbeat, or null if there has never been one. */
  readonly heardAgeMs: number | null;
  /** Why the router gets no response from the region, or null if it does. */
  readonly failure: string | null;
  /** Why the region's empty agents are waiting instead of restoring their data. */
  readonly waiting?: string | undefined;
  readonly report: Report | null;
}

/**
 * Maps a report's worker states to those of the facts. `suspect` is omitted, because a suspected agent still counts as
 * reachable.
 */
const STATES = { dead: "silent", stopped: "stopped", behind: "unready" } as const;

/**
 * Extracts the findings from a `/readyz` response. An unsupported release sends only unnamed warnings, which are
 * included so that none of its problems is hidden.
 */
export function reportedIn({ version, findings, warnings = [], problems = [] }: Readiness): readonly Reported[] {
  const agentFindings =
    findings ??
    warnings.map((text): Reported => ({
      name: "unnamed",
      severity: problems.includes(text) ? "problem" : "warning",
      text,
    }));
  return version === undefined || isSupported(version) ? agentFindings : [oldRelease(version), ...agentFindings];
}

export function factsOfReport(cluster: string, report: Report): ClusterFacts {
  // Skip `unready-agent`, because `unwell` already has those agents and their reasons.
  const notices = report.notices.filter(({ name }) => name !== "unready-agent");
  const agents = [...unhealthyAgents(report), ...notices.map(factsOfNotice)];
  // Every supported release sends `unwell`, so a report without it earns its sender a warning about its release.
  if (report.unwell === undefined) agents.push({ name: report.by, state: "running", reported: [oldRelease()] });
  const { checkpoints, routerHosts, localApps, beforeLocalApps = { count: 1, names: [report.by] } } = report;
  return { cluster, agents, backup: checkpoints ?? undefined, routerHosts, localApps, beforeLocalApps };
}

function unhealthyAgents({ workers: countByState, unwell }: Report): AgentFacts[] {
  const agents: AgentFacts[] = [];
  for (const [reportedState, state] of Object.entries(STATES)) {
    const named = unwell?.filter((it) => it.state === reportedState) ?? [];
    for (const { worker, ...details } of named) agents.push({ ...details, name: worker, state });
    // The workers that the report counts but does not name are combined into one entry, such as "7 agents".
    const unnamedCount = (countByState[reportedState] ?? 0) - named.length;
    if (unnamedCount > 0) agents.push({ name: count(unnamedCount, "agent"), state, agents: unnamedCount });
  }
  return agents;
}

function factsOfNotice(notice: Report["notices"][number]): AgentFacts {
  const defaultSeverity = notice.isProblem === true ? "problem" : "warning";
  const { worker, text, agents, name = "unnamed", severity = defaultSeverity } = notice;
  return { name: worker, state: "running", agents, reported: [{ name, severity, text }] };
}

/**
 * If the region is unreachable, its last report is ignored, because it says nothing about the agents' current state.
 */
export function factsOfRegion({ region, grade, heardAgeMs, failure, waiting, report }: Overview): ClusterFacts {
  const reportedFacts =
    report === null || failure !== null ? { cluster: region, agents: [] } : factsOfReport(region, report);
  return {
    ...reportedFacts,
    failure: failure ?? undefined,
    unheardMs: grade === "fresh" ? undefined : heardAgeMs,
    waiting,
  };
}

export function factsOfFleet(fleet: {
  readonly regions: readonly Overview[];
  readonly routers: Report;
  /** The apps that are down or degraded. */
  readonly hurt?: UnhealthyApps | undefined;
}): FleetFacts {
  return { clusters: [...fleet.regions.map(factsOfRegion), factsOfReport(GLOBAL, fleet.routers)], hurt: fleet.hurt };
}
