/**
 * Notes of checkpoints with writes that the members may lack: a starting agent could not restore one, or a member has found one that is
 * ahead of its own data. Later checkpoints would hide that loss. So a note counts until the members hold its writes, or an operator's
 * restore opens the next generation. Until then a restore compares the noted checkpoint, and pruning keeps it, whatever its age.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.js";
import { canonicalBytes } from "./canonical-json.js";
import { lostPrefix } from "./keys.js";
import { holdingsSchema, type Manifest } from "./manifest.js";
import { jsonOf, textAt } from "./spare.js";

/** The newest notes that are read. */
const READ_MAX = 10;

/** Version 0.3.0 notes only damaged checkpoints, and names neither the cause nor the node that took one. */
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

/** Newest first. */
export async function readLostWrites(objects: ObjectStore, cluster: string, generation: number): Promise<LostWrites[]> {
  const notes: LostWrites[] = [];
  for (const { key } of (await objects.list(lostPrefix(cluster, generation))).slice(-READ_MAX)) {
    const { data } = noteSchema.safeParse(jsonOf((await textAt(objects, key)) ?? ""));
    if (data !== undefined) notes.unshift(data);
  }
  return notes;
}
