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
  type UnhealthyApps,
  type Reported,
} from "./facts.ts";
import { oldRelease, type Readiness, runsOldRelease } from "./releases.ts";
import { count } from "./words.ts";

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
    readonly name: string;
    readonly severity: Reported["severity"];
    readonly agents?: number | undefined;
  }[];
  readonly checkpoints: Backup | null;
  /** The cluster's hosts on which a router runs. */
  readonly routerHosts?: readonly string[] | undefined;
  readonly localApps?: LocalAppsRecord | undefined;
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

/** Extracts the findings from a `/readyz` response. */
export function reportedIn(readiness: Readiness): readonly Reported[] {
  const { version, findings = [] } = readiness;
  return runsOldRelease(readiness) ? [oldRelease(version), ...findings] : findings;
}

export function factsOfReport(cluster: string, report: Report): ClusterFacts {
  // Every supported release sends `unwell`, so a report without it says only that its sender is too old.
  if (report.unwell === undefined)
    return { cluster, agents: [{ name: report.by, state: "running", reported: [oldRelease()] }] };
  // Skip `unready-agent`, because `unwell` already has those agents and their reasons.
  const notices = report.notices.filter(({ name }) => name !== "unready-agent");
  const agents = [...unhealthyAgents(report), ...notices.map(factsOfNotice)];
  const { checkpoints, routerHosts, localApps } = report;
  return { cluster, agents, backup: checkpoints ?? undefined, routerHosts, localApps };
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

function factsOfNotice({ worker, text, agents, name, severity }: Report["notices"][number]): AgentFacts {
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
