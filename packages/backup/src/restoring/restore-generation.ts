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
  authoritiesOf,
  ChainSearch,
  damagedCheckpoint,
  manifestKey,
  type GenerationRecord,
  isDamage,
  type Branches,
  type Chain,
  listCheckpoints,
  newestAt,
  noteLostWrites,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
  readChain,
} from "@patina/checkpoint";
import { GuardedSearch, tipOf } from "./guarded-search.js";
import { type BeginFrom, beginFrom } from "./prepare-data-dir.js";
import { refuseLoss } from "./refused-loss.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";

type Outcome = "restored" | "start-empty";

interface Restore {
  readonly start: StartOptions;
  readonly objects: ObjectStore;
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
    await tolerateDamageIfSeedRuns(restore, thrown);
    return "start-empty";
  }
}

async function restoreBestCandidate(restore: Restore): Promise<Outcome> {
  const { start, objects, opened, fence } = restore;
  // Source 1: try the newest chains, and then older ones, until a restore succeeds.
  const guard = await searchTrustedCheckpoints(restore);
  for (let branches = await guard.next(); branches !== undefined; branches = await guard.next()) {
    // A running seed may be behind the store, so the intact checkpoints are restored even if others are damaged.
    await recordAndRefuseLoss(restore, branches).catch(async (thrown: unknown) =>
      tolerateDamageIfSeedRuns(restore, thrown),
    );
    try {
      await beginFrom({ ...start, objects, ...initialCheckpointFirst(branches, opened), fence, guard });
      return "restored";
    } catch (thrown) {
      guard.reject(branches, thrown); // The next round gets other candidates.
    }
  }
  // No chain is left. Unless that loses writes, use source 2 if the generation has one, and otherwise source 3.
  await recordAndRefuseLoss(restore, []);
  if (opened === undefined || opened.manifestId === null) return "start-empty";
  await beginFromInitialCheckpoint({ ...start, objects, opened, fence, refused: guard.refusedIds }, opened.manifestId);
  return "restored";
}

/** The search leaves out checkpoints from a revoked host or a replaced CA, and those with timestamps in the future. */
async function searchTrustedCheckpoints({ start, objects, opened, nowMs, search }: Restore): Promise<GuardedSearch> {
  const { cluster } = start;
  const storeClockBehindMs = Math.max(0, (start.wallMs?.() ?? 0) - nowMs);
  return new GuardedSearch(search, {
    cluster,
    clock: { nowMs, behindMs: storeClockBehindMs },
    ended: (await authoritiesOf(objects, cluster)).ended,
    revoked: [],
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof opened?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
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

/**
 * The first branch becomes the database, and the others are merged into it. If the generation's initial checkpoint is
 * one of the branches, it must be first, and come with the generation's record. Only then is the database set up to
 * reject the writes that the operator's restore has reverted.
 */
function initialCheckpointFirst(
  branches: Branches,
  opened: GenerationRecord | undefined,
): Pick<BeginFrom, "branches" | "opened"> {
  const initial = branches.find((chain) => tipOf(chain).id === opened?.manifestId);
  if (opened === undefined || initial === undefined) return { branches };
  return { branches: [initial, ...branches.filter((chain) => chain !== initial)], opened };
}

/**
 * Restores the generation's initial checkpoint. All members must start from the same state, so there is no fallback if
 * it is damaged.
 */
async function beginFromInitialCheckpoint(
  begin: Omit<BeginFrom, "branches"> & Pick<StartOptions, "cluster">,
  id: string,
): Promise<void> {
  const { objects, cluster } = begin;
  if ((await objects.head(manifestKey(cluster, id))) === undefined)
    refuseLoss(cluster, [{ checkpoint: id, reason: "its manifest is missing" }]);
  try {
    await beginFrom({ ...begin, branches: [await readChain(objects, cluster, id)] });
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    refuseLoss(cluster, [{ checkpoint: damagedCheckpoint(thrown) ?? id, reason: thrown.message }]);
  }
}
