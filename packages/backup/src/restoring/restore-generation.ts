/**
 * Restores a starting agent's database from the backup, or decides that the agent starts empty. An empty agent copies
 * the data of its seeds, the members through which it joins.
 *
 * Each restore by an operator begins a new generation from an "initial checkpoint" that the operator chose. An agent
 * restores only that checkpoint or the checkpoints of the current generation.
 */
import {
  ChainSearch,
  type GenerationRecord,
  listCheckpoints,
  newestUnlessFutureDated,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import { rebuildFromInitialCheckpoint, initialCheckpointFirst } from "./initial-checkpoint.js";
import { type LossCheck, requireNoLoss, requireNoLossOrRunningSeed, rethrowUnlessSeedHasData } from "./loss-check.js";
import { rebuildDataDir } from "./prepare-data-dir.js";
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
 * Restores the given generation, unless the result is "start-empty". If the checkpoint `fence` is given, the old
 * database's rows that `fence` lacks are saved to a file. `fence` does not affect what is restored.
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
  const newestId = newestUnlessFutureDated(checkpoints, nowMs)?.id ?? "";
  const newestFirst = checkpoints.filter(({ id }) => id <= newestId).reverse();
  const search = new ChainSearch(objects, start.cluster, newestFirst);
  await search.rejectVanishedBases(generation); // This adds full checkpoints that have disappeared to `search.damaged`.

  // Just after an operator's restore, the seeds may still have their old data. A checkpoint of this generation, even a
  // damaged one, shows that a member has already restored the new data. Only then may the agent copy from its seeds.
  const mayCopyFromSeeds = checkpoints.length > 0 || search.damaged.length > 0;
  const isConfiguredToCopy = !start.bootstrap; // With `bootstrap`, the agent tries the backup before its seeds.
  if (isConfiguredToCopy && mayCopyFromSeeds) return "start-empty";

  const restore = { start, objects, operatorRestore, nowMs, fence, search, mayCopyFromSeeds };
  try {
    return await restoreFromStore(restore);
  } catch (thrown) {
    // Tolerate a damaged backup if a seed is running and `mayCopyFromSeeds` is true.
    await rethrowUnlessSeedHasData(restore, thrown);
    return "start-empty";
  }
}

/**
 * Restores the newest usable chain (a full checkpoint and its deltas), however old the chain is. If no chain is usable,
 * restores the initial checkpoint. Throws `checkpoint-damaged` if damage prevents a restore.
 */
async function restoreFromStore(restore: Restore): Promise<Outcome> {
  const { start, objects, operatorRestore, fence, search } = restore;
  // `trustedSearch` wraps `search`, and avoids checkpoints with a revoked host, a replaced CA or future timestamps.
  const trustedSearch = await onlyTrusted(search, restore, operatorRestore);
  // Each attempt has several chains if, for example, both sides of a network partition took checkpoints.
  for (let chains = await trustedSearch.next(); chains !== undefined; chains = await trustedSearch.next()) {
    // This throws if a damaged checkpoint had writes that these chains lack, unless a running seed can supply them.
    await requireNoLossOrRunningSeed(restore, chains);
    try {
      // The first chain becomes the database, and the other chains are merged into it. If one chain is the initial
      // checkpoint, that chain must be first. Only then is the database set up to reject the writes that the operator
      // has reverted.
      const orderedChains = initialCheckpointFirst(chains, operatorRestore);
      // Build the database. `trustedSearch` throws if the restored rows reveal that a chain's host was revoked.
      await rebuildDataDir({ ...start, objects, ...orderedChains, fence, guard: trustedSearch });
      return "restored";
    } catch (thrown) {
      trustedSearch.ruleOutOrRethrow(chains, thrown); // The next attempt gets other chains.
    }
  }

  // No chain could be restored. Throw if going on with no chains (`[]`) would lose a damaged checkpoint's writes.
  await requireNoLoss(restore, []);

  // Fall back on the initial checkpoint (`manifestId`), if this generation has one.
  if (operatorRestore === undefined || operatorRestore.manifestId === null) return "start-empty";
  const options = { ...start, objects, opened: operatorRestore, fence, refused: trustedSearch.refusedIds };
  await rebuildFromInitialCheckpoint(options, operatorRestore.manifestId);
  return "restored";
}
