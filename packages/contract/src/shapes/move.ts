/**
 * The API schemas with which `patina move` moves a machine (an instance of an app) to another worker. Within a region,
 * the single step `take` is enough. Between regions, the command sends `leave` to the source, `arrive` to the
 * destination, and `depart` to the source. Each region records its progress in a note beside the machine's row. The
 * step `stay` updates only that note, for example to mark the move as finished.
 */
import { z } from "zod";
import { lazy, named } from "../schema.js";
import { moveNote, moveNoteFields } from "./placement.js";
import { NEWER, row } from "./values.js";

export const MOVED_TABLE = "machines";

/** One step of `patina move`. The command reads the region's `moveState` first, and builds the step from it. */
export const moveStep = lazy(() => {
  const machineFields = { id: z.string().min(1), table: z.string().min(1).default(MOVED_TABLE) };
  const noteStepFields = {
    ...machineFields,
    note: z.strictObject(moveNoteFields()),
    // The version of the old note, or null if there was none. The step fails if the note has changed since.
    seen: z.string().nullable(),
    // The app to record in the note. Earlier releases send neither `app` nor `read`.
    app: z.string().optional(),
    // The row as the command has read it, or null if there was none. The step fails if the row has changed since.
    read: z.strictObject({ app: z.string(), written_at: z.number().optional() }).nullable().optional(),
  };
  return z.discriminatedUnion("kind", [
    z.strictObject({ ...noteStepFields, kind: z.enum(["leave", "stay"]) }).describe("Changes the note only."),
    z
      .strictObject({ ...noteStepFields, kind: z.literal("arrive"), row: row() })
      .describe("Writes the row for this agent's worker."),
    z.strictObject({ ...noteStepFields, kind: z.literal("depart") }).describe("Deletes the row."),
    z
      .strictObject({ ...machineFields, kind: z.literal("take"), set: row().default({}) })
      .describe("Gives a machine of this region to this agent's worker."),
  ]);
});

/** What one region has of a machine: its row, and the note about its last move. Either may be null. */
export const moveState = named("MoveState", () =>
  z.object({
    region: z.string(),
    row: row().nullable(),
    worker: z.string().nullable(),
    note: moveNote().nullable(),
    seen: z.string().nullable().describe("The note's version, for the next step."),
    // The row's app, and when the row was written.
    app: z.string().optional(),
    written_at: z.number().optional(),
    // The same two facts for the note.
    note_app: z.string().optional(),
    noted_at: z.number().optional(),
    now: z.number().optional().describe(`The region's clock. ${NEWER}`),
    // The names of the table's columns that hold a row's worker and its app.
    worker_column: z.string().optional(),
    app_column: z.string().optional(),
  }),
);
