/** What an operator asks of a restore or a rollback, and what it answers. */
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
   * `restore` refuses a cluster that runs or has data, and `replace` accepts it. `rollback` needs a running one, leaves stopped agents
   * alone, and takes no older checkpoint in place of a damaged one.
   */
  readonly mode: "restore" | "replace" | "rollback";
  readonly reason: string;
  /** For the record of events. */
  readonly asked?: Pick<EventStart, "action" | "by" | "user" | "reason">;
  readonly isDryRun?: boolean;
  /** Gets the plan before anything is changed. */
  readonly confirm?: (plan: RestorePlan) => Promise<void>;
  /** From `opening` on, the command may no longer be able to take the restore back. From `open` on, it cannot. */
  readonly onStage?: (stage: "opening" | "open", generation: number) => void;
  /** What the operator's own files show of the fleet. */
  readonly claimant: Claimant;
  readonly onProgress: (where: string, progress: Progress) => void;
  /** Receives a message for each step. */
  readonly say: (message: string) => void;
}

const counts = z.record(z.string(), z.number());

/** What a rebuild of the index does with the users' own global tables. */
const ownTablesSchema = z.object({
  /** By table, its rows. */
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

/** The state that the cluster gets. */
export const planSchema = z.object({
  cluster: z.string(),
  generation: z.number(),
  /** Null for a rebuilt index. */
  checkpoint: z.string().nullable(),
  /** The last checkpoints of further branches, whose writes are included. */
  merged: z.array(z.string()),
  /** Checkpoints that could not be restored. Their writes are missing. */
  damaged: z.array(z.object({ checkpoint: z.string(), reason: z.string() })),
  /** The last checkpoints of hosts that were shut out. Their later writes are put aside. */
  refused: z.array(z.string()).optional(),
  takenAt: z.string().nullable(),
  /** The checkpoint's age. Writes of that time are lost, if there were any. */
  lostSeconds: z.number(),
  /** The number of bases and deltas, their size, and their size in the store. */
  checkpoints: z.number(),
  bytes: z.number(),
  storedBytes: z.number(),
  digest: z.string(),
  /** By table, the rows after the restore. */
  rows: counts,
  /** The tokens that it keeps. Missing in the record of a restore by an earlier release. */
  tokens: z.number().optional(),
  /** By table, the rows that are taken back, as one running agent sees it. */
  changed: counts,
  /** The URLs of the agents that ran when they were asked. */
  running: z.array(z.string()),
  /** Missing if the running agents' files all match. */
  schemaFiles: z.array(schemaNoteSchema).optional(),
  /** Only for a rebuilt index. */
  ownTables: ownTablesSchema.optional(),
});

export type RestorePlan = z.infer<typeof planSchema>;

export interface RestoredAgent {
  readonly agent: string;
  readonly state: "begun anew" | "unreachable";
  /** Where its old data directory went, if that is on this host. */
  readonly quarantine: string | null;
}

export interface RestoredCluster extends RestorePlan {
  readonly agents: readonly RestoredAgent[];
  /** False if no agent runs. Each one restores itself when it starts. */
  readonly started: boolean;
  /** Routers that run, but did not answer from the new generation in time. */
  readonly routersBehind: readonly string[];
  /** Set if an earlier run had opened the generation. `followed`: the agents had restored it before this run began. */
  readonly resumed?: "opened" | "followed";
}
