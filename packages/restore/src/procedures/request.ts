/**
 * The types for restoring or rolling back a whole cluster from a backup (checkpoint). `RestoreCluster` is the
 * operator's request, `RestorePlan` describes the data that the cluster will get, and `RestoredCluster` is the outcome.
 */
import type { Claimant, ObjectStore, Progress } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, type MovesFound } from "@patina/operator";
import type { EventStart } from "@patina/database";
import { z } from "zod";

export interface RestoreCluster {
  readonly fleet: Fleet;
  /** A region, or `global`. */
  readonly cluster: string;
  /** A checkpoint id, a time, or `latest`; undefined to rebuild the global index from the regions. */
  readonly from: string | undefined;
  /** Set to read the checkpoint from another fleet's store, instead of this fleet's. */
  readonly source?: ObjectStore | undefined;
  /**
   * - `restore` rejects a cluster that is running or has data.
   * - `replace` accepts such a cluster.
   * - `rollback` requires a running cluster, leaves stopped agents alone, and never substitutes an older checkpoint for
   *   a damaged one.
   */
  readonly mode: "restore" | "replace" | "rollback";
  /** Whether leases and the rows that they cover keep their present state. Undefined unless the operator has chosen. */
  readonly keepsLeased?: boolean | undefined;
  /** The reason to record in the object store if `asked` gives none. It also identifies a request that is resumed. */
  readonly reason: string;
  /** The details for the event log: who requested the restore, and any reason that they gave. */
  readonly asked?: Pick<EventStart, "action" | "by" | "user" | "reason">;
  readonly isDryRun?: boolean;
  /** Commits without waiting for the agents' stages. Agents of 0.7.0 then restart together, instead of in turns. */
  readonly isAtOnce?: boolean | undefined;
  /** Restores even if half or more of the running agents cannot. */
  readonly isForced?: boolean | undefined;
  /** Called with the plan before anything is changed. It can throw to cancel the restore. */
  readonly confirm?: (plan: RestorePlan) => Promise<void>;
  /**
   * Reports the write that commits the restore: `opening` just before the write, and `open` after it. Once `opening`
   * has been reported, interrupting the command may not stop the restore.
   */
  readonly onStage?: (stage: "opening" | "open", generation: number) => void;
  /** The CAs and nodes known from the operator's own files, which prove that the store belongs to this fleet. */
  readonly claimant: Claimant;
  readonly onProgress: (where: string, progress: Progress) => void;
  /** Receives a message for each step. */
  readonly say: (message: string) => void;
}

/** The default is to keep them wherever there can be any. A `restore` finds no data, and the global tier has no leases. */
export function keepsLeasedRows({
  keepsLeased,
  cluster,
  mode,
}: Pick<RestoreCluster, "keepsLeased" | "cluster" | "mode">): boolean {
  return keepsLeased ?? (cluster !== GLOBAL_CLUSTER && mode !== "restore");
}

const counts = z.record(z.string(), z.number());
const names = z.array(z.string());

/** What a rebuild of the index does with the users' own global tables. */
const ownTablesSchema = z.object({
  /** The number of rows that each table keeps. */
  kept: counts,
  /** The tables that are lost, because they exist only in a damaged checkpoint. */
  lost: z.array(z.string()),
  /** The error from reading the checkpoint, if the rebuild needed its rows and could not read them. */
  damage: z.string().optional(),
});

export type OwnTables = z.infer<typeof ownTablesSchema>;

/** A difference between some agents' schema files and the restored schema. `agents` names the first few agents. */
const schemaNoteSchema = z.object({
  agents: z.string(),
  severity: z.enum(["problem", "warning", "note"]),
  text: z.string(),
});

export type SchemaNote = z.infer<typeof schemaNoteSchema>;

/** An error that an agent has reported or caused. An agent can have several. */
const agentFaultSchema = z.object({ agent: z.string(), code: z.string(), reason: z.string() });

export type AgentFault = z.infer<typeof agentFaultSchema>;

/** The plan is saved in the object store. This schema validates it when an interrupted restore is resumed. */
export const planSchema = z.object({
  cluster: z.string(),
  /** The cluster's new generation, a number that each restore increases. */
  generation: z.number(),
  /** The id of the restored checkpoint, or null if the global index is rebuilt from the regions. */
  checkpoint: z.string().nullable(),
  /** Further checkpoints whose writes are merged in, such as the latest from the other side of a network partition. */
  merged: z.array(z.string()),
  /** Checkpoints that could not be restored. Their writes are missing. */
  damaged: z.array(z.object({ checkpoint: z.string(), reason: z.string() })),
  /** Checkpoints that are not trusted, such as a revoked host's. Their extra writes are saved to files instead. */
  refused: z.array(z.string()).optional(),
  takenAt: z.string().nullable(),
  /** The checkpoint's age. Any writes made since it was taken are lost. */
  lostSeconds: z.number(),
  /** The number of full and incremental checkpoints to download. */
  checkpoints: z.number(),
  /** The uncompressed size of those checkpoints. */
  bytes: z.number(),
  /** The compressed size of those checkpoints. */
  storedBytes: z.number(),
  /** A hash of all rows. */
  digest: z.string(),
  /** The number of rows in each table after the restore. */
  rows: counts,
  /** The number of tokens after the restore. Plans saved by an earlier release lack it. */
  tokens: z.number().optional(),
  /** For each table, the number of rows that the restore reverts, found by comparing with a running agent. */
  changed: counts,
  /**
   * How many of the changed rows each lease covers, and whether they are kept instead of reverted. `unread` names the
   * running agents whose leases could not be read.
   */
  leased: z
    .object({
      isKept: z.boolean(),
      rows: counts,
      unread: z.array(z.string()),
      /** Names the agents whose rows are kept although the previous restore is about to revert them. */
      unreverted: z.string().optional(),
      /** Names the running agents whose rows are not kept, because they have missed a restore. */
      outdated: z.string().optional(),
      /** By node id, the generation whose rows are kept, for the agents that have yet to apply the previous restore. */
      keptFrom: counts.optional(),
    })
    .optional(),
  /** The URLs of the agents that were running when the plan was made. */
  running: z.array(z.string()),
  /** How the running agents, given by node id, switch. */
  switching: z
    .object({
      nodes: z.array(z.string()),
      /** False for `--at-once`. Only agents of 0.7.0 take turns. */
      inTurns: z.boolean(),
      /** Names and counts the agents of 0.7.0, which have to restart. */
      restarting: z.object({ agents: z.string(), count: z.number() }).optional(),
      /** Stored by 0.7.0 and earlier. Names the agents whose release cannot take turns. */
      older: z.string().optional(),
      /** Why some agents cannot restore now. */
      unable: z.array(agentFaultSchema).optional(),
      /** Why some agents could not be checked. */
      unchecked: z.array(agentFaultSchema).optional(),
      /** Names the agents that cannot write to their disks. `unable` or `unchecked` has the details. */
      unwritable: z.string().optional(),
      /** Names the agents of 0.7.0 that are still switching to an earlier restore. */
      unsettled: z.string().optional(),
    })
    .optional(),
  /** The hosts that are evicted because they are not running, and the first of the apps that run only there. */
  evicted: z.object({ hosts: names, apps: names, appCount: z.number() }).optional(),
  /** Set if no agent responded, although the cluster took this checkpoint recently. Running agents are rolled back. */
  mayBeRunning: z.object({ checkpoint: z.string(), ageSeconds: z.number() }).optional(),
  /** How the running agents' schema files differ from the restored schema. Absent if they all match. */
  schemaFiles: z.array(schemaNoteSchema).optional(),
  /** What the restore does to the running agents' schema, in the terms of `schema apply`. Absent if nothing changes. */
  schemaChange: z.object({ removes: names, redefines: names, adds: names }).optional(),
  /** Set only when the global index is rebuilt. */
  ownTables: ownTablesSchema.optional(),
});

export type RestorePlan = z.infer<typeof planSchema>;

export interface RestoredAgent {
  readonly agent: string;
  /**
   * - `begun anew`: the agent has switched to the restored data, and is ready.
   * - `unreachable`: the agent has not responded since before the plan.
   * - `not back`: the agent was running, and the command has stopped waiting for it.
   */
  readonly state: "begun anew" | "unreachable" | "not back";
  /** Why the agent is not back. It continues a sentence that begins with the agent's name. */
  readonly reason?: string;
  /** The path to which the agent's old data directory was moved. Null unless that path is on this host. */
  readonly quarantine: string | null;
}

export interface RestoredCluster extends RestorePlan {
  readonly agents: readonly RestoredAgent[];
  /** False if no agent is running. Each agent then restores itself when it starts. */
  readonly started: boolean;
  /** The running routers that did not serve the restored data in time. */
  readonly routersBehind: readonly string[];
  /** The result of settling machine moves. It is set only for a region whose agents are running. */
  readonly moves?: MovesFound | undefined;
  /**
   * How far an interrupted run had got, if this run resumed it:
   * - `opened`: the restore was committed.
   * - `followed`: the agents had also switched to the restored data.
   */
  readonly resumed?: "opened" | "followed";
}
