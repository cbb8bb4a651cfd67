/**
 * The input and output types of `restoreCluster`, which restores or rolls back a whole cluster from a checkpoint.
 * `RestoreCluster` is the operator's request, `RestorePlan` describes the state that the cluster will get, and
 * `RestoredCluster` adds the outcome. The plan has a schema because it is saved in the object store, and read back when
 * an interrupted restore is resumed.
 */
import type { Claimant, ObjectStore, Progress } from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import type { EventStart } from "@patina/database";
import { z } from "zod";

export interface RestoreCluster {
  readonly fleet: Fleet;
  /** A region, or `global`. */
  readonly cluster: string;
  /** A checkpoint id, a time, or `latest`; undefined to rebuild the global index from the regions. */
  readonly from: string | undefined;
  /** Another fleet's store, from which the data is copied. */
  readonly source?: ObjectStore | undefined;
  /**
   * - `restore` rejects a cluster that is running or has data.
   * - `replace` accepts such a cluster.
   * - `rollback` requires a running cluster, leaves stopped agents alone, and never substitutes an older checkpoint for
   *   a damaged one.
   */
  readonly mode: "restore" | "replace" | "rollback";
  /** The default reason to record in the object store. It also helps to recognise this request when it is resumed. */
  readonly reason: string;
  /** Who requested the restore, for the event log. If they gave a reason, it is recorded instead of the default. */
  readonly asked?: Pick<EventStart, "action" | "by" | "user" | "reason">;
  readonly isDryRun?: boolean;
  /** Called with the plan before anything is changed. It can throw to cancel the restore. */
  readonly confirm?: (plan: RestorePlan) => Promise<void>;
  /**
   * Called with `opening` just before the write that commits the restore, and with `open` after it. From `opening` on,
   * interrupting the command may no longer cancel the restore.
   */
  readonly onStage?: (stage: "opening" | "open", generation: number) => void;
  /** The CAs and nodes known from the operator's own files, which prove that the store belongs to this fleet. */
  readonly claimant: Claimant;
  readonly onProgress: (where: string, progress: Progress) => void;
  /** Receives a message for each step. */
  readonly say: (message: string) => void;
}

const counts = z.record(z.string(), z.number());

/** What a rebuild of the index does with the users' own global tables. */
const ownTablesSchema = z.object({
  /** The number of rows that each table keeps. */
  kept: counts,
  /** Tables that only a damaged checkpoint has. */
  lost: z.array(z.string()),
  /** Why a checkpoint with writes that the routers lack cannot be restored. */
  damage: z.string().optional(),
});

export type OwnTables = z.infer<typeof ownTablesSchema>;

/** How the schema files of some agents differ from the restored schema. `agents` names the first few. */
const schemaNoteSchema = z.object({
  agents: z.string(),
  severity: z.enum(["problem", "warning", "note"]),
  text: z.string(),
});

export type SchemaNote = z.infer<typeof schemaNoteSchema>;

/** The state that the cluster will have after the restore. */
export const planSchema = z.object({
  cluster: z.string(),
  /** The cluster's new generation, a number that each restore increases. */
  generation: z.number(),
  /** The id of the restored checkpoint, or null if the global index is rebuilt from the regions. */
  checkpoint: z.string().nullable(),
  /**
   * The last checkpoints of other branches, such as the other side of a network partition, whose writes are merged in.
   */
  merged: z.array(z.string()),
  /** Checkpoints that could not be restored. Their writes are missing. */
  damaged: z.array(z.object({ checkpoint: z.string(), reason: z.string() })),
  /**
   * The last checkpoints of hosts that were locked out, for example by a revocation. Their later writes are set aside.
   */
  refused: z.array(z.string()).optional(),
  takenAt: z.string().nullable(),
  /** The checkpoint's age. Any writes made since it was taken are lost. */
  lostSeconds: z.number(),
  /** The number of full and incremental checkpoints to download. */
  checkpoints: z.number(),
  /** Their total size, before and after compression. */
  bytes: z.number(),
  storedBytes: z.number(),
  /** A hash of all rows. */
  digest: z.string(),
  /** The number of rows in each table after the restore. */
  rows: counts,
  /** The number of tokens after the restore. Plans saved by an earlier release lack it. */
  tokens: z.number().optional(),
  /** The number of rows that are reverted in each table, as a running agent sees it. */
  changed: counts,
  /** The URLs of the agents that were running when the plan was made. */
  running: z.array(z.string()),
  /** How the running agents' schema files differ from the restored schema. Absent if they all match. */
  schemaFiles: z.array(schemaNoteSchema).optional(),
  /** Set only when the global index is rebuilt. */
  ownTables: ownTablesSchema.optional(),
});

export type RestorePlan = z.infer<typeof planSchema>;

export interface RestoredAgent {
  readonly agent: string;
  /** `begun anew` means that the agent has restarted with the restored data, and is ready. */
  readonly state: "begun anew" | "unreachable";
  /** Where its old data directory went, if that is on this host. */
  readonly quarantine: string | null;
}

export interface RestoredCluster extends RestorePlan {
  readonly agents: readonly RestoredAgent[];
  /** False if no agent is running. Each agent then restores itself when it starts. */
  readonly started: boolean;
  /** The running routers that did not serve the restored data in time. */
  readonly routersBehind: readonly string[];
  /**
   * Set if this run resumed an interrupted restore. With `opened`, the earlier run had only committed the restore. With
   * `followed`, the agents had also switched to the restored data.
   */
  readonly resumed?: "opened" | "followed";
}
