/**
 * Restores a starting agent's database from the backup, or decides that the agent starts empty and copies the data of
 * its seeds, the members that it joins through. Only backups of the current generation count, which is the period since
 * an operator last restored the cluster.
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

/**
 * `fence` does not affect what is restored. If it is given, the rows that the agent's old database received after that
 * checkpoint are saved to a file.
 */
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

  // Just after the operator's restore, the seeds may still have their old data. Copying from them is therefore safe
  // only once this generation has had a checkpoint, even a damaged one.
  const mayCopyFromSeeds = checkpoints.length > 0 || search.damaged.length > 0;
  const isConfiguredToCopy = !start.bootstrap;
  if (isConfiguredToCopy && mayCopyFromSeeds) return "start-empty";

  const restore = { start, objects, operatorRestore, nowMs, fence, search, mayCopyFromSeeds };
  try {
    return await restoreFromStore(restore);
  } catch (thrown) {
    // If the backup is damaged, but a seed is running and safe to copy, the agent can do without the backup.
    await rethrowUnlessSeedHasData(restore, thrown);
    return "start-empty";
  }
}

/**
 * Restores the newest usable chain (a full checkpoint and its deltas), however old it is. If there is none, it restores
 * the checkpoint that the operator chose. Throws `checkpoint-damaged` if damage prevents a restore.
 */
async function restoreFromStore(restore: Restore): Promise<Outcome> {
  const { start, objects, operatorRestore, fence, search } = restore;
  // Narrow the search, to avoid checkpoints from a revoked host or a replaced CA, and those with future timestamps.
  const trustedSearch = await onlyTrusted(search, restore, operatorRestore);
  // Each attempt has several chains if, for example, both sides of a network partition took checkpoints.
  for (let chains = await trustedSearch.next(); chains !== undefined; chains = await trustedSearch.next()) {
    // This throws if a damaged checkpoint had writes that these chains lack, unless a running seed can supply them.
    await requireNoLossOrRunningSeed(restore, chains);
    try {
      // The other chains are merged into the first. If the operator's checkpoint is among them, it must be that one,
      // so that the database rejects the writes which the operator reverted.
      const orderedChains = initialCheckpointFirst(chains, operatorRestore);
      // This builds the database. The guard throws if the rows reveal that a chain is from a revoked host.
      await beginFrom({ ...start, objects, ...orderedChains, fence, guard: trustedSearch });
      return "restored";
    } catch (thrown) {
      trustedSearch.reject(chains, thrown); // The next attempt gets other chains.
    }
  }

  // No chain was restored (`[]`). This throws if that loses the writes of a damaged checkpoint.
  await requireNoLoss(restore, []);

  // Fall back on the checkpoint that the operator chose (`manifestId`), if there is one.
  if (operatorRestore === undefined || operatorRestore.manifestId === null) return "start-empty";
  const options = { ...start, objects, opened: operatorRestore, fence, refused: trustedSearch.refusedIds };
  await beginFromInitialCheckpoint(options, operatorRestore.manifestId);
  return "restored";
}
