/**
 * Chooses and restores the checkpoints from which an agent starts. They must belong to the current generation, the
 * period since an operator's last restore. The sources of data are, in order of preference:
 *
 * 1. The newest usable chain (a full checkpoint and its deltas) of every branch, however old. There are several
 *    branches if, for example, both sides of a network partition took checkpoints.
 * 2. The generation's initial checkpoint, which the operator chose. The generation's record (`opened`) names it.
 * 3. The other members, from which the agent copies after starting empty.
 *
 * An agent never accepts data loss on its own. If damage makes some backed-up writes unreadable, it starts only if a
 * running member can supply them. Otherwise this file throws `checkpoint-damaged`.
 */
import { messageOf } from "@patina/base";
import {
  ChainSearch,
  type GenerationRecord,
  isDamage,
  type Chain,
  listCheckpoints,
  newestAt,
  noteLostWrites,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
} from "@patina/checkpoint";
import { beginFromInitialCheckpoint, initialCheckpointFirst } from "./initial-checkpoint.js";
import { beginFrom } from "./prepare-data-dir.js";
import { refuseLoss } from "./refused-loss.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";
import { onlyTrusted } from "./trusted-search.js";

type Outcome = "restored" | "start-empty";

interface Restore {
  readonly start: StartOptions;
  readonly objects: ObjectStore;
  /** The record of the operator's restore that began this generation, if there was one. */
  readonly opened: GenerationRecord | undefined;
  readonly nowMs: number;
  /** Rows of the old database that were written after this checkpoint are saved to a file. */
  readonly fence: Manifest | undefined;
  /** Proposes chains to restore, and remembers which checkpoints have proved to be damaged. */
  readonly search: ChainSearch;
  /** Whether a running seed can be assumed to have this generation's data. */
  readonly mayCopyFromSeeds: boolean;
}

/** If the checkpoint `fence` is given, rows of the old database that were written after it are saved to a file. */
export async function restoreGeneration(
  start: StartOptions,
  objects: ObjectStore,
  { generation, opened }: CurrentGeneration,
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
  const restore = { start, objects, opened, nowMs, fence, search, mayCopyFromSeeds };
  try {
    return await restoreBestCandidate(restore);
  } catch (thrown) {
    // Nothing could be restored, so only the other members are left as a source.
    await tolerateDamageIfSeedRuns(restore, thrown);
    return "start-empty";
  }
}

async function restoreBestCandidate(restore: Restore): Promise<Outcome> {
  const { start, objects, opened, fence, search } = restore;
  // Try the newest chains, and then older ones, until a restore succeeds.
  const candidates = await onlyTrusted(search, restore, opened);
  for (let branches = await candidates.next(); branches !== undefined; branches = await candidates.next()) {
    // If damage has cost these chains some writes, continue only if a seed is running. Restoring them is then still
    // better than starting empty, because the seed may be behind the store.
    await recordAndRefuseLoss(restore, branches).catch(async (thrown: unknown) =>
      tolerateDamageIfSeedRuns(restore, thrown),
    );
    try {
      // `beginFrom` builds the database. Its guard throws if the rows reveal that a chain is from a revoked host.
      await beginFrom({ ...start, objects, ...initialCheckpointFirst(branches, opened), fence, guard: candidates });
      return "restored";
    } catch (thrown) {
      candidates.reject(branches, thrown); // The next round gets other candidates.
    }
  }
  // No chain is left. Unless that loses writes, use the generation's initial checkpoint, or else start empty.
  await recordAndRefuseLoss(restore, []);
  if (opened === undefined || opened.manifestId === null) return "start-empty";
  const untrustedIds = candidates.refusedIds;
  await beginFromInitialCheckpoint({ ...start, objects, opened, fence, refused: untrustedIds }, opened.manifestId);
  return "restored";
}

/** Throws if restoring only these chains would lose writes, and records those writes in the store for the members. */
async function recordAndRefuseLoss({ start, objects, search }: Restore, restored: readonly Chain[]): Promise<void> {
  const losses = await search.lossesOf(restored);
  for (const tip of search.lostTips) {
    await noteLostWrites(objects, tip, "damaged").catch((thrown: unknown) =>
      start.say("cannot note in the store which writes cannot be restored", { reason: messageOf(thrown) }),
    );
  }
  refuseLoss(start.cluster, losses);
}

/** Rethrows the error, unless it is about damage and a running member can supply the data. */
async function tolerateDamageIfSeedRuns({ start, mayCopyFromSeeds }: Restore, thrown: unknown): Promise<void> {
  if (!isDamage(thrown)) throw thrown;
  const canCopy = mayCopyFromSeeds && (await isAnyRunning(start.seeds ?? []));
  if (!canCopy) throw thrown;
  start.onDamaged?.(thrown.message);
}
