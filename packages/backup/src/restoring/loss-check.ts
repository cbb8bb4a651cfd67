/**
 * Keeps a starting agent from accepting data loss on its own. If damaged checkpoints make some backed-up writes
 * unreadable, the agent may start only if a running member (one of its seeds) can supply them. Otherwise these checks
 * throw `checkpoint-damaged`. A chain is a full checkpoint and its deltas.
 */
import { messageOf } from "@patina/base";
import { type ChainSearch, isDamage, type Chain, noteLostWrites, type ObjectStore } from "@patina/checkpoint";
import { throwIfDataLoss } from "./refused-loss.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";

export interface LossCheck {
  readonly start: StartOptions;
  readonly objects: ObjectStore;
  /** Knows which checkpoints have proved to be damaged. */
  readonly search: ChainSearch;
  /** False if a running seed might still have the data from before an operator's restore. */
  readonly mayCopyFromSeeds: boolean;
}

/** Throws if a damaged checkpoint has writes that the `restored` chains lack. */
export async function requireNoLoss({ start, objects, search }: LossCheck, restored: readonly Chain[]): Promise<void> {
  const losses = await search.lossesOf(restored);
  // A lost tip is the last checkpoint of a chain that cannot be restored. Its manifest still lists its transactions, so
  // record that list in the store, where the members can check whether they have those transactions.
  for (const tip of search.lostTips) {
    await noteLostWrites(objects, tip, "damaged").catch((thrown: unknown) =>
      start.say("cannot note in the store which writes cannot be restored", { reason: messageOf(thrown) }),
    );
  }
  throwIfDataLoss(start.cluster, losses);
}

/**
 * Like `requireNoLoss`, but tolerates the loss if a seed is running. The agent then restores the incomplete chains,
 * which may have writes that the seed lacks, and copies the rest from the seed.
 */
export async function requireNoLossOrRunningSeed(check: LossCheck, restored: readonly Chain[]): Promise<void> {
  try {
    await requireNoLoss(check, restored);
  } catch (thrown) {
    await rethrowUnlessSeedHasData(check, thrown);
  }
}

/** Rethrows the error, unless it is about damage and a running member can supply the data. */
export async function rethrowUnlessSeedHasData({ start, mayCopyFromSeeds }: LossCheck, thrown: unknown): Promise<void> {
  if (!isDamage(thrown)) throw thrown;
  const canCopy = mayCopyFromSeeds && (await isAnyRunning(start.seeds ?? []));
  if (!canCopy) throw thrown;
  start.onDamaged?.(thrown.message);
}
