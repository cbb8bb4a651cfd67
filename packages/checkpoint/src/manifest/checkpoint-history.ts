/**
 * If a checkpoint is damaged, a restore falls back on an older one. This file lists the candidates, and leaves out the
 * checkpoints that a rollback has discarded.
 *
 * Each restore starts a new numbered generation from an initial checkpoint. Suppose that generation 1 took A, B and C,
 * an operator rolled back to B, and generation 2 then took D. The history of D is D, the initial checkpoint, B and A.
 * C is left out, because restoring it would undo the rollback.
 */
import type { ObjectStore } from "../object-store.ts";
import { type CatalogEntry, tryReadManifest } from "./branches.ts";
import { initialCheckpointOf } from "./generation.ts";
import { INITIAL_CHECKPOINT_GENERATION, partsOfId } from "./keys.ts";

/** Returns the checkpoint `newestId` and all that precede it, newest first. */
export async function historyUpTo(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
  newestId: string,
): Promise<CatalogEntry[]> {
  let history: CatalogEntry[] = [];
  let earliestGenerationSoFar = Infinity;
  let id: string | undefined = newestId;
  while (id !== undefined) {
    const checkpoint = partsOfId(id);
    if (checkpoint === undefined) break;
    const { generation, takenAtMs } = checkpoint;
    if (generation === INITIAL_CHECKPOINT_GENERATION) {
      // An initial checkpoint's id has no real generation. Its parent leads back to the generation that was restored.
      history = history.concat(newestFirst.filter((it) => it.id === id));
      id = (await tryReadManifest(objects, cluster, id))?.parent ?? undefined;
      continue;
    }
    // Each step must reach an earlier generation, so that a wrong record cannot cause an endless loop.
    if (generation >= earliestGenerationSoFar) break;
    earliestGenerationSoFar = generation;
    history = history.concat(newestFirst.filter((it) => it.generation === generation && it.takenAtMs <= takenAtMs));
    id = await initialCheckpointOf(objects, cluster, generation);
  }
  return history;
}
