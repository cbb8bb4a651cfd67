/**
 * A backup can hold writes that no running member has, for example if their only holder has died. Newer checkpoints
 * would soon hide that loss, so an agent that notices it leaves a note under `lost/` in the object store. The note has
 * the checkpoint's id, the list of its transactions (`holdings`), and one of two causes:
 *
 * - `damaged`: the agent could not restore the checkpoint at startup.
 * - `ahead`: the checkpoint has writes that the agent's database lacks. Restores then consider the checkpoint, and
 *   pruning keeps it, whatever its age.
 *
 * A note applies until the members have those writes, or an operator's restore begins a new numbered "generation".
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.ts";
import { canonicalBytes } from "./canonical-json.ts";
import { lostPrefix } from "./keys.ts";
import { holdingsSchema, type Manifest } from "./manifest.ts";
import { tryParseJsonText, readRecordText } from "./record-text.ts";

/** Only this many of the newest notes are read. */
const READ_MAX = 10;

/** Stored by 0.3.0: notes that have neither `cause` nor `by` (the node that took the checkpoint), and are always about damage. */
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
    const { data } = noteSchema.safeParse(tryParseJsonText((await readRecordText(objects, key)) ?? ""));
    if (data !== undefined) notes.unshift(data);
  }
  return notes;
}
