/**
 * Notes of the writes in checkpoints that a starting agent could not restore. The member that it copies from may lack them too, and the next
 * base would then hide that loss. So a note counts until the members hold its writes, or an operator's restore opens the next generation.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.js";
import { canonicalBytes } from "./canonical-json.js";
import { lostPrefix } from "./keys.js";
import { holdingsSchema, type Manifest } from "./manifest.js";
import { jsonOf, textAt } from "./spare.js";

export type LostWrites = Pick<Manifest, "id" | "holdings">;

/** The newest notes that are read. */
const READ_MAX = 10;

const noteSchema = z.object({ id: z.string(), holdings: holdingsSchema });

export async function noteLostWrites(
  objects: ObjectStore,
  { cluster, generation, id, holdings }: Manifest,
): Promise<void> {
  await objects.putIfAbsent(`${lostPrefix(cluster, generation)}${id}.json`, canonicalBytes({ fmt: 1, id, holdings }));
}

export async function readLostWrites(objects: ObjectStore, cluster: string, generation: number): Promise<LostWrites[]> {
  const notes: LostWrites[] = [];
  for (const { key } of (await objects.list(lostPrefix(cluster, generation))).slice(-READ_MAX)) {
    const { data } = noteSchema.safeParse(jsonOf((await textAt(objects, key)) ?? ""));
    if (data !== undefined) notes.push(data);
  }
  return notes;
}
