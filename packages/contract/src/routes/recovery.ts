/**
 * Declares the API routes for backup and recovery, which every agent serves. A backup is called a _checkpoint_, and is
 * kept in an object store such as S3. It is either a full _base_ or an incremental _delta_. Each restore raises the
 * cluster's _generation_, a number by which the other agents notice that they must restore too.
 *
 * In a declaration, `right` is the permission that the caller needs, `answer` is the schema of the response, and
 * `isRepeatable` says whether a retry is safe.
 */
import { z } from "zod";
import { flag } from "../parameters.ts";
import { declare, NDJSON } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { waitingMs } from "../shapes/health.ts";
import { counts, stamp, strings } from "../shapes/values.ts";

/** The most rows in one rewrite. They form one transaction, which must not block the agent's main thread for long. */
export const REWRITE_ROWS_MAX = 250;

const level = named("CheckpointLevel", () =>
  z
    .enum(["base", "d2", "d1", "d0"])
    .describe("A base is a full checkpoint. The other levels are deltas, of which `d0` has the shortest interval."),
);

const chunk = () =>
  z.object({
    id: z.string(),
    bytes: z.int(),
    // The size in the store, after compression.
    stored: z.int(),
    codec: z.enum(["brotli", "none"]),
    // The suffix of the chunk's key, which distinguishes objects with the same content.
    copy: z.int().optional(),
  });

/** Describes one checkpoint, and lists the objects (chunks) that hold its data. */
const manifest = named("Manifest", () =>
  z.object({
    fmt: z.literal(1),
    // The oldest reader version that can restore the checkpoint.
    minReader: z.int(),
    cluster: z.string(),
    generation: z.int(),
    id: z.string(),
    level: level(),
    parent: z.string().nullable().describe("The checkpoint that a delta applies to."),
    takenAtMs: z.int(),
    by: z.object({ node: z.string(), origin: z.string(), authority: z.string().optional() }),
    app: z.string().describe("The release of Patina that took the checkpoint."),
    schema: z.object({ hash: z.string(), sql: z.string() }),
    // An origin is a database that makes writes. It numbers its transactions with consecutive versions.
    holdings: z.record(z.string(), z.string()).describe("The versions held of each origin, such as `1-4,7`."),
    hlc: stamp(),
    digest: z.string(),
    tables: z.record(z.string(), z.object({ rows: z.int().nullable(), digest: z.string() })),
    scrubbed: z
      .literal(true)
      .optional()
      .describe("Set if the agent that took this base has recomputed the hash of every row."),
    manual: z.literal(true).optional().describe("Set if this base was requested through the API."),
    content: z.object({ bytes: z.int(), sha256: z.string(), chunks: z.array(chunk()) }),
  }),
);

const damage = named("Damage", () =>
  z.object({ object: z.string(), problem: z.enum(["missing", "damaged"]), expected: z.string(), got: z.string() }),
);

/** Earlier states of some rows, to be written again as ordinary writes. This reverts the rows without a restore. */
const rewriteBatch = lazy(() => {
  const rewritten = z.strictObject({
    values: z
      .base64()
      .describe(
        "The row's values in the order of `columns`. They use the binary encoding of changes, because JSON cannot tell 1 from 1.0.",
      ),
    deleted: z.boolean(),
    unless_after: z
      .string()
      .regex(/^\d{1,20}$/)
      .describe("The row is left alone if it was written or deleted after this timestamp."),
  });
  return z.strictObject({
    generation: z.int(),
    table: z.string().min(1),
    columns: strings(),
    stand_in: z.boolean().describe("Whether this agent writes on behalf of owners that have no running agent."),
    rows: z.array(rewritten).max(REWRITE_ROWS_MAX),
  });
});

export const recoveryRoutes = declare({
  listCheckpoints: {
    at: "GET /v1/checkpoints",
    summary: "Lists the checkpoints of this cluster.",
    right: "read",
    answer: named("Checkpoints", () => {
      const facts = { generation: z.int(), takenAtMs: z.int(), level: level(), manifestBytes: z.int() };
      return z.object({ checkpoints: z.array(z.object({ id: z.string(), ...facts })) });
    }),
  },
  createCheckpoint: {
    at: "POST /v1/checkpoints",
    summary:
      "Takes a full checkpoint now. A second request takes another, which shares unchanged objects with the first within a day.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    status: 201,
    answer: manifest,
  },
  getCheckpoint: {
    at: "GET /v1/checkpoints/:id",
    summary: "Shows one checkpoint, by its id, by a time, or as `latest`.",
    right: "read",
    answer: manifest,
  },
  verifyCheckpoint: {
    at: "POST /v1/checkpoints/:id/verify",
    summary: "Checks that a checkpoint can be restored.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    query: { data: flag("If false, checks only the manifest.") },
    answer: named("Verified", () =>
      z.object({
        chain: z.array(manifest()).optional().describe("The checkpoints to restore in order, unless one is damaged."),
        objects: z.int(),
        findings: z.array(damage()).describe("Empty if the checkpoint can be restored."),
        spared: z.array(damage()).describe("Damaged objects that have an intact copy."),
      }),
    ),
  },
  drillCheckpoint: {
    at: "POST /v1/checkpoints/:id/drill",
    summary: "Test-restores a checkpoint and compares it with the recorded digest.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    status: 201,
    answer: named("Drill", () =>
      z.object({
        fmt: z.literal(1),
        cluster: z.string(),
        base: z.string(),
        checkpoint: z.string(),
        atMs: z.int(),
        by: z.string(),
        tookMs: z.int(),
        bytes: z.int(),
        rows: z.int().nullable().describe("Null for a delta."),
        sampled: z.int().describe("Rows that were compared with this agent's."),
      }),
    ),
  },
  listCheckpointNotes: {
    at: "GET /v1/checkpoint-notes",
    summary: "Lists the checkpoints that the members know, without reading the object store.",
    right: "read",
    answer: named("CheckpointNotes", () =>
      z.object({
        notes: z.array(z.object({ level: z.string(), manifest: z.string(), atMs: z.number() })),
        waitingMs: waitingMs(),
        ageMs: z
          .int()
          .nullable()
          .describe("The age of the newest checkpoint. Just after a restore, that checkpoint has no note."),
      }),
    ),
  },
  countBeyondCheckpoint: {
    at: "GET /v1/checkpoints/:id/beyond",
    summary: "Counts, by table, the rows newer than a checkpoint.",
    right: "read",
    guestsAt: "regional", // A region's agents also accept this request from members of other clusters.
    answer: named("RowsBeyond", () => z.object({ rows: counts() })),
  },
  probeStore: {
    at: "POST /v1/checkpoint-probes",
    summary: "Writes a small object, by which the caller recognizes this agent's store.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: named("StoreProbe", () => z.object({ key: z.string() })),
  },
  stepStoreMove: {
    at: "POST /v1/store-moves",
    summary: "Performs this agent's part of one step of a move to another checkpoint store.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    body: named("StoreMoveStep", () =>
      z.strictObject({
        step: z
          .enum(["check", "pause", "switch"])
          .describe(
            "`check` writes to the new store. The other steps require that the move is recorded in the agent's current store.",
          ),
        store: z.string().describe("The new store's URL."),
        key: z.string().optional().describe("The content of the new store's key file."),
        credentials: z
          .strictObject({
            accessKeyId: z.string(),
            secretAccessKey: z.string(),
            sessionToken: z.string().exactOptional(),
          })
          .optional()
          .describe("The new store's access key, which the agent uses until its configuration names that store."),
      }),
    ),
    hint: "Use `patina fleet move-store URL`.",
    answer: named("StoreMoveAnswer", () =>
      z.object({ probe: z.string().optional().describe("The object that `check` has written.") }),
    ),
  },
  checkRestore: {
    at: "POST /v1/restore-checks",
    summary:
      "Checks whether this agent could restore now: it can read the store, has the disk space, and could reopen. Changes nothing.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    body: named("PlannedRestore", () =>
      z.strictObject({
        checkpoint: z.string().min(1).optional().describe("A checkpoint that the agent would have to read."),
        bytes: z.int().min(0).describe("The uncompressed size of the download."),
      }),
    ),
    hint: "Use `patina region rollback --region REGION --to TIME --dry-run`.",
    answer: named("RestoreObstacles", () =>
      z.object({
        obstacles: z
          .array(z.object({ code: z.string(), message: z.string() }))
          .describe("The errors that a restore would meet. Empty if the agent could restore."),
      }),
    ),
  },
  stageRestore: {
    at: "PUT /v1/restore-stage",
    summary:
      "Builds and opens the database of a planned restore beside this agent's own, so that it can switch at once. Changes no data. Repeat the request to learn the outcome, and to keep the stage.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    body: named("PlannedGeneration", () =>
      z.strictObject({
        generation: z.int().min(2).describe("The generation that the restore will open."),
        checkpoint: z.string().min(1).describe("The id of its initial checkpoint."),
        refused: z.array(z.string()).optional().describe("The checkpoints that the restore has left out."),
      }),
    ),
    hint: "Use `patina region rollback --region REGION --to TIME`.",
    answer: named("RestoreStage", () =>
      z.object({
        state: z
          .enum(["building", "ready", "failed"])
          .describe("The agent waits a second before it reports `building`."),
        error: z.object({ code: z.string(), message: z.string() }).optional().describe("Why the stage has failed."),
      }),
    ),
  },
  discardRestoreStage: {
    at: "DELETE /v1/restore-stage/:checkpoint",
    summary: "Deletes the stage of this checkpoint, unless its restore has been committed.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: named("DiscardedStage", () => z.object({ discarded: z.boolean() })),
  },
  getPendingRestore: {
    at: "GET /v1/generation",
    summary: "Checks the object store for a restore or a rollback that this agent has not applied yet.",
    right: "read",
    answer: named("PendingRestore", () =>
      z.object({
        pending: z
          .object({ generation: z.int(), by: z.string(), reason: z.string(), at: z.string().nullable() })
          .nullable(),
        // Release 0.7.0 warns of an outage if an agent omits this field.
        takes_turns: z.boolean().optional().describe("Whether this agent keeps serving during a restore."),
      }),
    ),
  },
  checkGeneration: {
    at: "POST /v1/generation/check",
    summary: "Checks now whether a newer generation exists. If so, the agent switches to it.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: named("Generation", () => z.object({ generation: z.int().optional().describe("Absent without a store.") })),
  },
  rewrite: {
    at: "POST /v1/rewrites",
    summary: "Reverts rows to an earlier state, except those that have a newer write.",
    right: "write",
    isRepeatable: true,
    body: rewriteBatch,
    hint: "Use `patina region undo --region REGION --to TIME` or `patina salvage replay --region REGION`.",
    answer: named("Rewritten", () => {
      const skippedRow = z.object({ row: z.int(), why: z.enum(["newer", "refused"]), detail: z.string().optional() });
      return z.object({
        left: z.array(skippedRow).describe("The rows that were not reverted, by their position in the batch."),
      });
    }),
  },

  // When a restore has replaced an agent's data, the agent saves the rows that would be lost in a "salvage" file.
  listUnsavedRows: {
    at: "GET /v1/unsaved-rows",
    summary: "Lists the restores whose reverted rows this agent has yet to save.",
    right: "read",
    answer: named("UnsavedRows", () => {
      const unsaved = z.object({
        rollback: z.int().describe("The generation that the restore started."),
        path: z.string().describe("The old data directory, which must stay until its rows are saved."),
        failure: z.string().optional().describe("Set if the work keeps failing. The agent still retries it."),
      });
      return z.object({ unsaved: z.array(unsaved) });
    }),
  },
  listSalvage: {
    at: "GET /v1/salvage",
    summary:
      "Lists the files of saved rows that are waiting for an operator's decision, once the agent has written them.",
    right: "read",
    answer: named("SalvageFiles", () => {
      const file = z.object({
        id: z.string().describe("The SHA-256 of its content, so that a copy of the file has the same id."),
        path: z.string(),
        bytes: z.int(),
        rollback: z
          .int()
          .nullable()
          .describe(
            "The generation that an operator's restore started. Null if the rows were not reverted on purpose.",
          ),
        after_rollback: z
          .int()
          .optional()
          .describe("Set if the agent acknowledged the rows after the restore that started this generation."),
      });
      return z.object({ files: z.array(file) });
    }),
  },
  getSalvage: { at: "GET /v1/salvage/:id", summary: "Reads a file of saved rows.", right: "read", gives: NDJSON },
  dismissSalvage: {
    at: "DELETE /v1/salvage/:id",
    summary: "Stops reporting a file of saved rows. The file stays on the disk.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    answer: named("Dismissed", () => z.object({ dismissed: z.string() })),
  },
});
