/**
 * The API schemas with which `patina move` moves a machine (an instance of an app) to another worker. The command sends
 * the move as steps. Within a region, the single step `take` is enough. Between regions, each region records its
 * progress in a note beside the machine's row:
 *
 * 1. `leave` notes at the source that the machine is leaving.
 * 2. `arrive` writes the row at the destination.
 * 3. `depart` deletes the row at the source.
 *
 * A further step, `stay`, only updates a note, for example to mark the move as finished.
 */
import { z } from "zod";
import { lazy, named } from "../schema.ts";
import { moveNote, moveNoteFields } from "./placement.ts";
import { row } from "./values.ts";

export const MOVED_TABLE = "machines";

/** One step of `patina move`. The command reads the region's `moveState` first, and builds the step from it. */
export const moveStep = lazy(() => {
  const machineFields = { id: z.string().min(1), table: z.string().min(1).default(MOVED_TABLE) };
  const noteStepFields = {
    ...machineFields,
    // The new note to write.
    note: z.strictObject(moveNoteFields()),
    // The note's version as the command read it, or null without a note. The step fails if the note has changed since.
    seen: z.string().nullable(),
    // The app to record in the note.
    app: z.string().optional(),
    // The row as the command read it, or null without a row. The step fails if the row has changed since.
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

/** One region's data about a machine: the machine's row, and the note about its last move. Either may be null. */
export const moveState = named("MoveState", () =>
  z.object({
    region: z.string(),
    row: row().nullable(),
    worker: z.string().nullable(),
    note: moveNote().nullable(),
    seen: z.string().nullable().describe("The note's version, for the next step."),
    // The app that the row names.
    app: z.string().optional(),
    // When the row was written.
    written_at: z.number().optional(),
    // The app that the note names.
    note_app: z.string().optional(),
    // When the note was written.
    noted_at: z.number().optional(),
    now: z.number().describe("The region's clock."),
    // The names of the table's columns that hold a row's worker and its app.
    worker_column: z.string().optional(),
    app_column: z.string().optional(),
  }),
);
