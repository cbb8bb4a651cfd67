/** Reads facts from the documents that agents and routers give. */
import {
  type AgentFacts,
  type Backup,
  type ClusterFacts,
  type FleetFacts,
  GLOBAL,
  type HurtApps,
  type Reported,
} from "./facts.js";
import { isSupported, oldRelease } from "./releases.js";
import { count } from "./words.js";

interface Readiness {
  readonly version?: string | undefined;
  readonly warnings?: readonly string[] | undefined;
  readonly problems?: readonly string[] | undefined;
  readonly findings?: readonly Reported[] | undefined;
}

/** One agent's summary of its cluster. */
export interface Report {
  readonly by: string;
  readonly workers: Readonly<Partial<Record<string, number>>>;
  readonly unwell?:
    | readonly (Pick<AgentFacts, "forMs" | "reasons" | "successor" | "removal"> & {
        readonly worker: string;
        readonly state: string;
      })[]
    | undefined;
  readonly notices: readonly {
    readonly worker: string;
    readonly text: string;
    readonly isProblem?: boolean | undefined;
    readonly name?: string | undefined;
    readonly severity?: Reported["severity"] | undefined;
    readonly agents?: number | undefined;
  }[];
  readonly checkpoints: Backup | null;
  readonly routerHosts?: readonly string[] | undefined;
}

/** A router's summary of a region. */
export interface Overview {
  readonly region: string;
  readonly grade: string;
  readonly heardAgeMs: number | null;
  readonly failure: string | null;
  readonly waiting?: string | undefined;
  readonly report: Report | null;
}

/** A suspected agent is still heard, so it is no finding. */
const STATES = { dead: "silent", stopped: "stopped", behind: "unready" } as const;

/** An agent of an unsupported release names no findings. Its warnings still count, so that none of its problems is hidden. */
export function reportedIn({ version, findings, warnings = [], problems = [] }: Readiness): readonly Reported[] {
  const own =
    findings ??
    warnings.map((text): Reported => ({
      name: "unnamed",
      severity: problems.includes(text) ? "problem" : "warning",
      text,
    }));
  return version === undefined || isSupported(version) ? own : [oldRelease(version), ...own];
}

export function factsOfReport(
  cluster: string,
  { by, workers, unwell, notices, checkpoints, routerHosts }: Report,
): ClusterFacts {
  const ailing = Object.entries(STATES).flatMap(([tile, state]): AgentFacts[] => {
    const named =
      unwell?.filter((it) => it.state === tile).map(({ worker, ...rest }) => ({ ...rest, name: worker, state })) ?? [];
    const agents = (workers[tile] ?? 0) - named.length;
    return agents <= 0 ? named : [...named, { name: count(agents, "agent"), state, agents }];
  });
  // The reasons of an agent that is not ready are both in `unwell` and among the notices.
  const reporting = notices
    .filter(({ name }) => name !== "unready-agent")
    .map(
      ({
        worker,
        text,
        isProblem,
        name = "unnamed",
        severity = isProblem === true ? "problem" : "warning",
        agents,
      }): AgentFacts => ({
        name: worker,
        state: "running",
        agents,
        reported: [{ name, severity, text }],
      }),
    );
  // Every supported release sends `unwell`.
  if (unwell === undefined) reporting.push({ name: by, state: "running", reported: [oldRelease()] });
  return { cluster, agents: [...ailing, ...reporting], backup: checkpoints ?? undefined, routerHosts };
}

/** The last report of a region that has fallen silent since is history, and proves nothing about its agents now. */
export function factsOfRegion({ region, grade, heardAgeMs, failure, waiting, report }: Overview): ClusterFacts {
  const own = report === null || failure !== null ? { cluster: region, agents: [] } : factsOfReport(region, report);
  return { ...own, failure: failure ?? undefined, unheardMs: grade === "fresh" ? undefined : heardAgeMs, waiting };
}

export function factsOfFleet(fleet: {
  readonly regions: readonly Overview[];
  readonly routers: Report;
  readonly hurt?: HurtApps | undefined;
}): FleetFacts {
  return { clusters: [...fleet.regions.map(factsOfRegion), factsOfReport(GLOBAL, fleet.routers)], hurt: fleet.hurt };
}
