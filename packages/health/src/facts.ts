/**
 * The input of `judgeFleet`: what an observer has found out about a fleet. The observer is `patina status`, a router or
 * a regional agent. Each can see different things, so most fields are optional. Observers only gather these facts, and
 * leave their assessment to this package, so that all of them apply the same rules.
 *
 * A fleet has one cluster of agents per region, and a cluster of routers (the global tier), which index where apps run.
 * Each cluster saves backups, called checkpoints, in an object store. A finding is a health warning.
 */
import type { AppHealth, ChangedMachines, ExampleMachine } from "@patina/endpoints";
import type { Severity } from "./kinds.ts";

export const GLOBAL = "global";

/**
 * A finding that an agent reports about itself. The agent's severity is used, because the agent may run a later release
 * than the observer.
 */
export interface Reported {
  readonly name: string;
  readonly severity: Severity;
  readonly text: string;
}

export interface AgentFacts {
  /** The agent's worker name, followed by its node and address if several hosts have had that name. */
  readonly name: string;
  /** `silent` means unreachable. `expired` and `untrusted` refer to the agent's certificate. */
  readonly state: "running" | "unready" | "stopped" | "silent" | "expired" | "untrusted";
  /** How many agents this entry represents, if the observer has combined several. */
  readonly agents?: number | undefined;
  /** How long the agent has been unreachable or stopped. */
  readonly forMs?: number | undefined;
  /** Why the agent is not ready. */
  readonly reasons?: readonly string[] | undefined;
  readonly reported?: readonly Reported[];
  /** Why the agent rejects the observer's credential. */
  readonly refusal?: string | undefined;
  /** The address of the tunnel through which the agent was contacted. */
  readonly through?: string | undefined;
  /** Another running host that has the same worker name. */
  readonly successor?: string | undefined;
  /** The command that removes only this host, if others have its name. */
  readonly removal?: string | undefined;
  /** The result of `trafficOfHost` at a running agent of the region, if one has reported it. */
  readonly traffic?: string | undefined;
}

export interface Backup {
  /** The age of the newest checkpoint, or null if there is none. */
  readonly ageMs: number | null;
  /** For how long changes have waited for a checkpoint. Undefined if the observer cannot tell. */
  readonly waitingMs?: number | undefined;
}

export interface Restore {
  /** Numbers the periods between a cluster's restores. */
  readonly generation: number;
  readonly by: string;
  readonly reason: string;
  readonly at: string | null;
}

/** The size of a group, and its first few names. */
export interface SomeNames {
  readonly count: number;
  readonly names: readonly string[];
}

/** A cluster's record of the apps whose lookups stay in the caller's region. */
export interface LocalAppsRecord {
  readonly patterns: readonly string[];
  /** The patterns that were added or removed so recently that the command may still be visiting other clusters. */
  readonly changing?: readonly string[] | undefined;
}

/** A summary of the apps in one state. `names` has only the first few of them. */
export interface Apps {
  readonly count: number;
  readonly names: readonly string[];
  /** How many apps have each cause in each region, with the most common cause first. */
  readonly causes: readonly { readonly region: string; readonly cause: string; readonly apps: number }[];
  /** A failing or starting machine of each of the first few apps that have one. */
  readonly examples?: readonly (ExampleMachine & { readonly app: string; readonly region: string })[];
  /** The apps that are local in a region where they are unhealthy. Undefined if there are none. */
  readonly local?: SomeNames;
}

/** An app whose last endpoint was recently deleted or stopped. */
export interface EmptiedApp extends ChangedMachines {
  readonly app: string;
  readonly agoMs: number;
  /** A caller is known to have asked for the app recently. */
  readonly inDemand: boolean;
  /** For a local app, the regions in which it was emptied. Other regions may still be serving it. */
  readonly localIn?: readonly string[];
}

export interface EmptiedApps {
  readonly count: number;
  /** The few most urgent apps. */
  readonly first: readonly EmptiedApp[];
  /** False if a region has had more such apps or changes than it reports. */
  readonly isWhole: boolean;
  /** Regions whose history could not be read. */
  readonly unchecked: readonly { readonly region: string; readonly reason: string }[];
}

/** An app that has failing or unreachable machines in one region. */
export interface ImpairedApp {
  readonly app: string;
  readonly machines: AppHealth;
  /** The first few of the `workerCount` workers on which the app is failing. */
  readonly workers: readonly string[];
  readonly workerCount: number;
  readonly example?: ExampleMachine;
}

/** The apps that a region still serves, although half or more of their machines there are failing. */
export interface MostlyFailingApps {
  readonly count: number;
  /** The few worst apps. */
  readonly first: readonly (ImpairedApp & { readonly region: string })[];
  /** False if a region may have more such apps than it lists. */
  readonly isWhole: boolean;
}

/** The unhealthy apps of the whole fleet. */
export interface UnhealthyApps {
  /** This field and the next are missing if the router could not count the apps. */
  readonly emptied?: EmptiedApps;
  readonly mostlyFailing?: MostlyFailingApps;
  /** The apps that have no healthy machine in any region, or in a region where they are local. */
  readonly down: Apps;
  /** The apps that have no healthy machine in some region, but are served by another. */
  readonly degraded: Apps;
  /** The regions whose unhealthy apps are not all known, so that both counts may be too low. */
  readonly uncounted: readonly string[];
}

export interface ClusterFacts {
  readonly cluster: string;
  /** Running agents with nothing to report may be left out. */
  readonly agents: readonly AgentFacts[];
  /** The observer has asked every agent itself, so `agents` is complete. */
  readonly isAllAsked?: boolean;
  /** Why the routers get no answer from the region. */
  readonly failure?: string | undefined;
  /** The age of the region's last heartbeat, if that is overdue. Null if there never was one. */
  readonly unheardMs?: number | null | undefined;
  readonly backup?: Backup | undefined;
  /**
   * The region's own list of unhealthy apps, for an observer without a router. `isWhole` is false if the list is
   * incomplete.
   */
  readonly hurt?: (Apps & { readonly isWhole: boolean }) | undefined;
  readonly emptied?: EmptiedApps | undefined;
  readonly mostlyFailing?: MostlyFailingApps | undefined;
  /** Why empty agents are waiting instead of restoring their data. They leave this reason in the object store. */
  readonly waiting?: string | undefined;
  /** A restore that a running agent sees in the store, but to which the agents have not switched yet. */
  readonly pendingRestore?: Restore | undefined;
  /** An agent is switching to restored data, or is settling. */
  readonly isSwitching?: boolean;
  /** A restore in the store that no agent has begun, and that each will carry out when it starts. */
  readonly unstartedRestore?: Restore | undefined;
  /** Why the observer cannot read the store. */
  readonly storeFailure?: string | undefined;
  /** Why the whole cluster refuses the observer's credential. */
  readonly refusal?: string | undefined;
  /** A warning that the observer's own certificate expires soon. */
  readonly ownEnding?: string | undefined;
  /**
   * The number of agents that the observer has no direct response from. They are unreachable, or, with `isUnasked`, the
   * observer uses a local socket and has not tried. `seenBy` is the agent whose view of them is used instead.
   * `isReportMissing` means that an agent within reach should have such a view, but has not supplied it.
   */
  readonly unreached?:
    | {
        readonly agents: number;
        readonly seenBy: string | undefined;
        readonly isUnasked?: boolean;
        readonly isReportMissing?: boolean;
      }
    | undefined;
  /** The hosts of this cluster on which a router runs. Undefined if the observer cannot tell. */
  readonly routerHosts?: readonly string[] | undefined;
  /** Undefined unless an agent with current data has reported the record. */
  readonly localApps?: LocalAppsRecord | undefined;
  /** Why the observer may not see all regions. It is set only for the global tier. */
  readonly partialView?: string | undefined;
  /** Agents that answer although they were revoked. */
  readonly revoked?: readonly string[];
  /** Recorded members that gossip has had no contact with, each with the command that removes it. */
  readonly unheard?: readonly (Pick<AgentFacts, "name" | "traffic"> & { readonly removal: string })[];
  /**
   * Evidence of a network partition: the agents in `names` respond to the observer, but the agent `by` considers them
   * dead.
   */
  readonly cut?: { readonly by: string; readonly names: readonly string[] } | undefined;
}

export interface FleetFacts {
  readonly clusters: readonly ClusterFacts[];
  /** The fleet's unhealthy apps, according to a router or to a worker of a standalone fleet. */
  readonly hurt?: UnhealthyApps | undefined;
}
