/** What an observer has seen of a fleet. The command, a router and an agent see different parts, and none of them judges what it sees. */
import type { ChangedMachines } from "@patina/endpoints";
import type { Severity } from "./kinds.js";

export const GLOBAL = "global";

/** A finding as an agent reports it. The agent's severity counts, since it may be of a later release. */
export interface Reported {
  readonly name: string;
  readonly severity: Severity;
  readonly text: string;
}

export interface AgentFacts {
  /** Its worker's name, with the node and the address if several hosts have had that name. */
  readonly name: string;
  readonly state: "running" | "unready" | "stopped" | "silent" | "expired" | "untrusted";
  /** The number of agents that it stands for, if the observer has summed some up. */
  readonly agents?: number | undefined;
  /** For how long it has been missed. */
  readonly forMs?: number | undefined;
  /** Why it is not ready. */
  readonly reasons?: readonly string[] | undefined;
  readonly reported?: readonly Reported[];
  /** Why it refuses the observer's credential. */
  readonly refusal?: string | undefined;
  /** The tunnel through which it was asked. */
  readonly through?: string | undefined;
  /** Another host that runs with its name. */
  readonly successor?: string | undefined;
  /** The command that removes only this host, if others have its name. */
  readonly removal?: string | undefined;
}

export interface Backup {
  /** Since the newest checkpoint. Null without one. */
  readonly ageMs: number | null;
  /** For how long changes have waited for a checkpoint. Undefined if the observer cannot tell. */
  readonly waitingMs?: number | undefined;
}

export interface Restore {
  readonly generation: number;
  readonly by: string;
  readonly reason: string;
  readonly at: string | null;
}

/** Some apps of one kind. */
export interface Apps {
  readonly count: number;
  readonly names: readonly string[];
  /** By region, the most common cause first. */
  readonly causes: readonly { readonly region: string; readonly cause: string; readonly apps: number }[];
}

/** An app whose last endpoint was recently deleted or stopped. */
export interface EmptiedApp extends ChangedMachines {
  readonly app: string;
  readonly agoMs: number;
  /** A caller is known to have asked for the app recently. */
  readonly inDemand: boolean;
}

export interface EmptiedApps {
  readonly count: number;
  /** The few most urgent ones. */
  readonly first: readonly EmptiedApp[];
  /** False if a region has had more such apps or changes than it reports. */
  readonly isWhole: boolean;
  /** Regions whose history could not be read. */
  readonly unchecked: readonly { readonly region: string; readonly reason: string }[];
}

export interface HurtApps {
  /** Missing from routers of 0.4.0. */
  readonly emptied?: EmptiedApps;
  /** No region has a passing machine of these. */
  readonly down: Apps;
  /** One region has none, and another one serves them. */
  readonly degraded: Apps;
  /** Regions whose hurt apps are not all known, so both counts may be too low. */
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
  /** What a region knows of its own apps, for an observer without a router. */
  readonly hurt?: (Apps & { readonly isWhole: boolean }) | undefined;
  readonly emptied?: EmptiedApps | undefined;
  /** The note that agents without data have left in the store. */
  readonly waiting?: string | undefined;
  readonly pendingRestore?: Restore | undefined;
  /** A restore in the store that no agent has begun. */
  readonly unstartedRestore?: Restore | undefined;
  /** Why the observer cannot read the store. */
  readonly storeFailure?: string | undefined;
  /** Why the whole cluster refuses the observer's credential. */
  readonly refusal?: string | undefined;
  /** In words, that the observer's own certificate ends soon. */
  readonly ownEnding?: string | undefined;
  /** Agents that the observer cannot reach, or has not asked because it uses a local socket, and whose view it has instead. */
  readonly unreached?:
    | { readonly agents: number; readonly seenBy: string | undefined; readonly isUnasked?: boolean }
    | undefined;
  /** The hosts of this cluster on which a router runs. Undefined if the observer cannot tell. */
  readonly routerHosts?: readonly string[] | undefined;
  /** Of the global tier: why the observer may not see all regions. */
  readonly partialView?: string | undefined;
  /** Agents that answer although they were revoked. */
  readonly revoked?: readonly string[];
  /** Members that gossip does not know, each with the command that removes it. */
  readonly unheard?: readonly { readonly name: string; readonly removal: string }[];
  /** Agents that answer the observer, although one agent takes them for dead. */
  readonly cut?: { readonly by: string; readonly names: readonly string[] } | undefined;
}

export interface FleetFacts {
  readonly clusters: readonly ClusterFacts[];
  /** From a router, or from a worker of a standalone fleet. */
  readonly hurt?: HurtApps | undefined;
}
