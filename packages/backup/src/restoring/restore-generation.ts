/**
 * Restores a starting agent's database from the backup. It considers only the current generation, which is the period
 * since an operator last restored the cluster. The sources of data are, in order of preference:
 *
 * 1. The newest usable chains, however old. A chain is a full checkpoint and its deltas.
 * 2. The generation's initial checkpoint, which the operator chose.
 * 3. The other members. The agent then starts empty, and copies their data.
 */
import {
  ChainSearch,
  type GenerationRecord,
  listCheckpoints,
  newestAt,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import { beginFromInitialCheckpoint, initialCheckpointFirst } from "./initial-checkpoint.js";
import { type LossCheck, requireNoLoss, requireNoLossOrRunningSeed, rethrowUnlessSeedHasData } from "./loss-check.js";
import { beginFrom } from "./prepare-data-dir.js";
import type { StartOptions } from "./start-options.js";
import { onlyTrusted } from "./trusted-search.js";

type Outcome = "restored" | "start-empty";

interface Restore extends LossCheck {
  /** The restore that began this generation, if there was one. */
  readonly operatorRestore: GenerationRecord | undefined;
  readonly nowMs: number;
  readonly fence: Manifest | undefined;
}

/** If the checkpoint `fence` is given, rows of the old database that were written after it are saved to a file. */
export async function restoreGeneration(
  start: StartOptions,
  objects: ObjectStore,
  { generation, opened: operatorRestore }: CurrentGeneration,
  fence?: Manifest,
): Promise<Outcome> {
  const nowMs = await objects.now();
  const checkpoints = await listCheckpoints(objects, start.cluster, { generation });
  // Ids sort by time, so stopping at `newestId` leaves out the checkpoints that are dated in the future.
  const newestId = newestAt(checkpoints, nowMs)?.id ?? "";
  const newestFirst = checkpoints.filter(({ id }) => id <= newestId).reverse();
  const search = new ChainSearch(objects, start.cluster, newestFirst);
  await search.findVanished(generation); // This adds full checkpoints that have disappeared to `search.damaged`.

  // Until this generation has a checkpoint, a running seed may still be in the previous generation.
  const mayCopyFromSeeds = checkpoints.length > 0 || search.damaged.length > 0;
  const isConfiguredToCopy = !start.bootstrap;
  if (isConfiguredToCopy && mayCopyFromSeeds) return "start-empty";

  const restore = { start, objects, operatorRestore, nowMs, fence, search, mayCopyFromSeeds };
  try {
    return await restoreFromStore(restore);
  } catch (thrown) {
    // Nothing could be restored, so only the other members are left as a source.
    await rethrowUnlessSeedHasData(restore, thrown);
    return "start-empty";
  }
}

/** Tries the newest chains, and then older ones. Throws `checkpoint-damaged` if damage prevents a restore. */
async function restoreFromStore(restore: Restore): Promise<Outcome> {
  const { start, objects, operatorRestore, fence, search } = restore;
  const trustedSearch = await onlyTrusted(search, restore, operatorRestore);
  // Each attempt has several chains if, for example, both sides of a network partition took checkpoints.
  for (let chains = await trustedSearch.next(); chains !== undefined; chains = await trustedSearch.next()) {
    await requireNoLossOrRunningSeed(restore, chains);
    try {
      // This builds the database. The guard throws if the rows reveal that a chain is from a revoked host.
      const source = initialCheckpointFirst(chains, operatorRestore);
      await beginFrom({ ...start, objects, ...source, fence, guard: trustedSearch });
      return "restored";
    } catch (thrown) {
      trustedSearch.reject(chains, thrown); // The next attempt gets other chains.
    }
  }

  // No chain is left, so fall back to the checkpoint that the operator restored, if there is one.
  await requireNoLoss(restore, []);
  if (operatorRestore === undefined || operatorRestore.manifestId === null) return "start-empty";
  const options = { ...start, objects, opened: operatorRestore, fence, refused: trustedSearch.refusedIds };
  await beginFromInitialCheckpoint(options, operatorRestore.manifestId);
  return "restored";
}
