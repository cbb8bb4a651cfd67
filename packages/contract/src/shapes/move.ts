/**
 * The API schemas with which `patina move` moves a machine (an instance of an app) to another worker. Within a region,
 * the single step `take` is enough. Between regions, the command sends `leave` to the source, `arrive` to the
 * destination, and `depart` to the source. Each region records its progress in a note beside the machine's row.
 */
import { z } from "zod";
import { lazy, named } from "../schema.js";
import { moveNote, moveNoteFields } from "./placement.js";
import { NEWER, row } from "./values.js";

export const MOVED_TABLE = "machines";

/**
 * One step of `patina move`. `note` is the region's new record of the move, and `seen` is the version of the record
 * that the command last read.
 */
export const moveStep = lazy(() => {
  const machineFields = { id: z.string().min(1), table: z.string().min(1).default(MOVED_TABLE) };
  const noteStepFields = {
    ...machineFields,
    note: z.strictObject(moveNoteFields()),
    seen: z.string().nullable(),
    // The app to record in the note, and the row as the command last read it. Earlier releases send neither.
    app: z.string().optional(),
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
    app: z.string().optional(),
    written_at: z.number().optional(),
    note_app: z.string().optional(),
    noted_at: z.number().optional(),
    now: z.number().optional().describe(`The region's clock. ${NEWER}`),
    worker_column: z.string().optional(),
    app_column: z.string().optional(),
  }),
);
