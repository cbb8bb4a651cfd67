/**
 * Reads and writes the notes under `lost/`, each of which names a checkpoint with writes that the members may lack. An
 * agent writes a note if it cannot restore a checkpoint at startup (`damaged`), or finds a checkpoint with writes that
 * its own database lacks (`ahead`). Without the note, newer checkpoints would soon hide the loss.
 *
 * A note applies until the members have those writes, or an operator's restore opens the next generation. Until then, a
 * restore considers a checkpoint that is `ahead`, and pruning keeps it, whatever its age.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.js";
import { canonicalBytes } from "./canonical-json.js";
import { lostPrefix } from "./keys.js";
import { holdingsSchema, type Manifest } from "./manifest.js";
import { jsonOf, textAt } from "./record-text.js";

/** Only this many of the newest notes are read. */
const READ_MAX = 10;

/** Notes from 0.3.0 have neither `cause` nor `by` (the node that took the checkpoint), and are always about damage. */
const noteSchema = z.object({
  id: z.string(),
  holdings: holdingsSchema,
  cause: z.enum(["damaged", "ahead"]).catch("damaged"),
  by: z.string().optional(),
});

export type LostWrites = z.infer<typeof noteSchema>;

export async function noteLostWrites(
  objects: ObjectStore,
  { cluster, generation, id, holdings, by }: Manifest,
  cause: LostWrites["cause"],
): Promise<void> {
  const note = canonicalBytes({ fmt: 1, id, holdings, cause, by: by.node });
  await objects.putIfAbsent(`${lostPrefix(cluster, generation)}${id}.json`, note);
}

/** Returns the generation's readable notes, newest first. */
export async function readLostWrites(objects: ObjectStore, cluster: string, generation: number): Promise<LostWrites[]> {
  const notes: LostWrites[] = [];
  for (const { key } of (await objects.list(lostPrefix(cluster, generation))).slice(-READ_MAX)) {
    const { data } = noteSchema.safeParse(jsonOf((await textAt(objects, key)) ?? ""));
    if (data !== undefined) notes.unshift(data);
  }
  return notes;
}
