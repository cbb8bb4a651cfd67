/**
 * Builds the stage that brings an agent into its cluster's current generation. The agent restores that generation's checkpoints, or
 * the initial checkpoint from which an operator began the generation. Otherwise it starts empty, and copies from its
 * seeds.
 *
 * An agent never accepts data loss on its own. If damage makes some backed-up writes unreadable, the agent starts only
 * if a running seed can supply them, and otherwise throws `checkpoint-damaged`.
 */
import { AppError, messageOf } from "@patina/base";
import {
  authoritiesOf,
  type Branches,
  type Chain,
  ChainSearch,
  type CurrentGeneration,
  type Damaged,
  damagedCheckpoint,
  type GenerationRecord,
  isDamage,
  listCheckpoints,
  type Manifest,
  manifestKey,
  newestUnlessFutureDated,
  noteLostWrites,
  type ObjectStore,
  readChain,
  readManifest,
  stageEmptyDataDir,
  tryReadManifest,
} from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { whyUnreachable } from "@patina/system";
import { findCommitTime } from "./late-rows.ts";
import { rebuildDataDir, type RebuildDataDirOptions, type Rebuilt } from "./rebuild-data-dir.ts";
import { timestampFloorOf } from "./restore-chains.ts";
import { clocksOf, type Stage } from "./stage.ts";
import type { StartOptions } from "./start-options.ts";
import { tipOf, TrustedChainSearch } from "./trust.ts";

/** A restore that an operator's command has uploaded, but not yet committed. */
export interface PlannedRestore {
  readonly generation: number;
  readonly checkpoint: string;
  readonly refused?: string[] | undefined;
}

/** `localGeneration` is that of the node's database. Without one, returns undefined if there is nothing to restore. */
export async function stageGeneration(
  start: StartOptions,
  objects: ObjectStore,
  current: CurrentGeneration,
  localGeneration: number | undefined,
): Promise<Stage | undefined> {
  const { cluster, nodeDir, say } = start;
  const { generation, operatorRestore } = current;
  const clocks = await clocksOf(start, objects);
  if (localGeneration === undefined) {
    const rebuilt = await restoreGeneration(start, objects, current);
    return rebuilt && { ...rebuilt, generation, clocks };
  }
  const reason = operatorRestore?.reason ?? "";
  say("this node's data belongs to a generation that has ended", { present: localGeneration, now: generation, reason });
  // A generation that began empty has nothing to compare the old data with.
  const restorePointId = operatorRestore?.manifestId;
  const fence = restorePointId === null ? undefined : await readRestorePoint(objects, cluster, restorePointId);
  const commit = await findCommitTime(objects, cluster, localGeneration, operatorRestore);
  const rebuilt = (await restoreGeneration(start, objects, current, fence)) ?? {
    directory: await stageEmptyDataDir(nodeDir),
    newest: undefined,
    isInitial: false,
  };
  return { ...rebuilt, generation, clocks, fence, commit };
}

/** The stage's timestamp floor is provisional, because the commit sets the real one. */
export async function stagePlannedRestore(
  start: StartOptions,
  objects: ObjectStore,
  { generation, checkpoint, refused }: PlannedRestore,
  localGeneration: number,
): Promise<Stage> {
  const [clocks, chain, commit] = await Promise.all([
    clocksOf(start, objects),
    readChain(objects, start.cluster, checkpoint),
    generation > localGeneration + 1 ? findCommitTime(objects, start.cluster, localGeneration) : undefined,
  ]);
  const fence = tipOf(chain);
  const operatorRestore = { generation, refused, floor: String(timestampFloorOf(fence, Math.floor(clocks.storeMs))) };
  const rebuilt = await rebuildDataDir({ ...start, objects, branches: [chain], operatorRestore });
  return { ...rebuilt, generation, clocks, fence, commit, isPlanned: true };
}

/**
 * If the restore point is unknown or unreadable, returns the latest checkpoint instead. That one builds on the restore
 * point and has none of the reverted writes either, so comparing the old data with it finds the same rows.
 */
async function readRestorePoint(objects: ObjectStore, cluster: string, id?: string): Promise<Manifest | undefined> {
  const found = id === undefined ? undefined : await tryReadManifest(objects, cluster, id);
  if (found !== undefined) return found;
  return readManifest(objects, cluster, "latest").catch((thrown: unknown) => {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  });
}

/** Undefined if the node has to start empty. */
type Outcome = Rebuilt | undefined;

interface Restore {
  readonly start: StartOptions;
  readonly objects: ObjectStore;
  /** Knows which checkpoints have proved to be damaged. */
  readonly search: ChainSearch;
  /** False if a running seed might still have the data from before an operator's restore. */
  readonly mayCopyFromSeeds: boolean;
  /** The restore that began this generation, if there was one. */
  readonly operatorRestore: GenerationRecord | undefined;
  /** The time by the store's clock. */
  readonly nowMs: number;
}

/** `fence` is set if the node has old data to compare with that checkpoint. */
async function restoreGeneration(
  start: StartOptions,
  objects: ObjectStore,
  { generation, operatorRestore }: CurrentGeneration,
  fence?: Manifest,
): Promise<Outcome> {
  const nowMs = await objects.now();
  const checkpoints = await listCheckpoints(objects, start.cluster, { generation });
  // Ids sort by time, so stopping at `newestId` leaves out the checkpoints that are dated in the future.
  const newestId = newestUnlessFutureDated(checkpoints, nowMs)?.id ?? "";
  const newestFirst = checkpoints.filter(({ id }) => id <= newestId).reverse();
  const search = new ChainSearch(objects, start.cluster, newestFirst);
  await search.rejectVanishedBases(generation);

  // Just after an operator's restore, the seeds may still have their old data. A checkpoint of this generation, even a
  // damaged one, shows that a member has already restored the new data. Only then may the agent copy from its seeds.
  const mayCopyFromSeeds = checkpoints.length > 0 || search.damaged.length > 0;
  // An old database's leases can be carried over only into a restored database.
  const keepsLeases = fence !== undefined && operatorRestore?.keepLeased === true;
  const isConfiguredToCopy = !start.bootstrap && !keepsLeases;
  if (isConfiguredToCopy && mayCopyFromSeeds) return undefined;

  const restore = { start, objects, operatorRestore, nowMs, search, mayCopyFromSeeds };
  try {
    return await restoreFromStore(restore);
  } catch (thrown) {
    await rethrowUnlessSeedHasData(restore, thrown);
    return undefined;
  }
}

/**
 * Restores the newest usable chain, however old the chain is. If no chain is usable,
 * restores the initial checkpoint. Throws `checkpoint-damaged` if damage prevents a restore.
 */
async function restoreFromStore(restore: Restore): Promise<Outcome> {
  const { start, objects, operatorRestore } = restore;
  const trustedSearch = await onlyTrusted(restore);
  for (let chains = await trustedSearch.next(); chains !== undefined; chains = await trustedSearch.next()) {
    await requireNoLossOrRunningSeed(restore, chains);
    try {
      const orderedChains = initialCheckpointFirst(chains, operatorRestore);
      return await rebuildDataDir({ ...start, objects, ...orderedChains, guard: trustedSearch });
    } catch (thrown) {
      trustedSearch.ruleOutOrRethrow(chains, thrown);
    }
  }

  await requireNoLoss(restore, []);

  if (operatorRestore === undefined || operatorRestore.manifestId === null) return undefined;
  const options = { ...start, objects, operatorRestore, refused: trustedSearch.refusedIds };
  return rebuildFromInitialCheckpoint(options, operatorRestore.manifestId);
}

async function onlyTrusted({ start, objects, search, nowMs, operatorRestore }: Restore): Promise<TrustedChainSearch> {
  const { cluster } = start;
  // If the store's clock is slow, valid timestamps would seem to lie in the future. The search allows for this lag.
  const agentNowMs = start.wallMs?.() ?? 0;
  const storeClockBehindMs = Math.max(0, agentNowMs - nowMs);
  const replacedCas = (await authoritiesOf(objects, cluster)).ended;
  return new TrustedChainSearch(search, {
    cluster,
    clock: { nowMs, behindMs: storeClockBehindMs },
    ended: replacedCas,
    revoked: [],
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof operatorRestore?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
}

/**
 * The first branch becomes the database, and the others are merged into it. If the generation's initial checkpoint is
 * one of the branches, it must be first, and come with the generation's record. Only then is the database set up to
 * reject the writes that the rollback has reverted.
 */
function initialCheckpointFirst(
  branches: Branches,
  operatorRestore: GenerationRecord | undefined,
): Pick<RebuildDataDirOptions, "branches" | "operatorRestore"> {
  const initial = branches.find((chain) => tipOf(chain).id === operatorRestore?.manifestId);
  if (operatorRestore === undefined || initial === undefined) return { branches };
  return { branches: [initial, ...branches.filter((chain) => chain !== initial)], operatorRestore };
}

/**
 * Builds the data directory from the initial checkpoint `id` alone. Throws `checkpoint-damaged` if the checkpoint is
 * missing or damaged. There is no fallback, because all members must start from the same state.
 */
async function rebuildFromInitialCheckpoint(
  options: Omit<RebuildDataDirOptions, "branches"> & Pick<StartOptions, "cluster">,
  id: string,
): Promise<Rebuilt> {
  const { objects, cluster } = options;
  if ((await objects.head(manifestKey(cluster, id))) === undefined)
    throw dataLossError(cluster, [{ checkpoint: id, reason: "its manifest is missing" }]);
  try {
    return await rebuildDataDir({ ...options, branches: [await readChain(objects, cluster, id)] });
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    throw dataLossError(cluster, [{ checkpoint: damagedCheckpoint(thrown) ?? id, reason: thrown.message }]);
  }
}

/** Throws if a damaged checkpoint has writes that the `restored` chains lack. */
async function requireNoLoss({ start, objects, search }: Restore, restored: readonly Chain[]): Promise<void> {
  const losses = await search.lossesOf(restored);
  // A damaged chain's manifest still lists its transactions, so the members can check whether they have them.
  for (const tip of search.lostTips) {
    await noteLostWrites(objects, tip, "damaged").catch((thrown: unknown) =>
      start.say("cannot note in the store which writes cannot be restored", { reason: messageOf(thrown) }),
    );
  }
  const [first, ...others] = losses;
  if (first !== undefined) throw dataLossError(start.cluster, [first, ...others]);
}

/**
 * Like `requireNoLoss`, but tolerates the loss if a seed is running. The agent then restores the incomplete chains,
 * which may have writes that the seed lacks, and copies the rest from the seed.
 */
async function requireNoLossOrRunningSeed(restore: Restore, restored: readonly Chain[]): Promise<void> {
  try {
    await requireNoLoss(restore, restored);
  } catch (thrown) {
    await rethrowUnlessSeedHasData(restore, thrown);
  }
}

/** Rethrows the error, unless it is about damage and a running member can supply the data. */
async function rethrowUnlessSeedHasData({ start, mayCopyFromSeeds }: Restore, thrown: unknown): Promise<void> {
  if (!isDamage(thrown)) throw thrown;
  const canCopy = mayCopyFromSeeds && (await isAnyRunning(start.seeds ?? []));
  if (!canCopy) throw thrown;
  start.onDamaged?.(thrown.message);
}

function dataLossError(cluster: string, losses: readonly [Damaged, ...Damaged[]]): AppError {
  const [first] = losses;
  return new AppError(
    "checkpoint-damaged",
    `the newest state of ${cluster} cannot be restored: ${first.checkpoint} is damaged: ${first.reason}`,
    { hint: remedyForLoss(cluster), details: { damaged: losses.map(({ checkpoint }) => checkpoint) } },
  );
}

/** The remedy that both the waiting agent and `patina status` show. */
export function remedyForLoss(cluster: string): string {
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  return `Start a member that still has its data, or put the object back. To accept the loss: \`patina region restore ${where} --from latest\`; --dry-run shows what is missing. See ops/runbooks/damaged-checkpoint.md`;
}

/**
 * Whether any seed has its port open. A waiting agent opens no port, so the empty agents of a lost region do not
 * mistake each other for members with data.
 */
export async function isAnyRunning(seeds: readonly string[]): Promise<boolean> {
  return (await Promise.all(seeds.map(whyUnreachable))).includes(undefined);
}
