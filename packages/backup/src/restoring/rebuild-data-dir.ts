/**
 * Builds a new data directory from checkpoints that the caller has chosen, and swaps it with the old directory. The old
 * directory is kept under a new name ("quarantined"), such as `node.replaced-by-generation-3`.
 *
 * The old database may be damaged, so the steps that read it only log their failures.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { AppError, parseHoldings } from "@patina/base";
import {
  type Branches,
  chainBytes,
  type FetchedDelta,
  type GenerationRecord,
  type Manifest,
  type ObjectStore,
  type OnProgress,
  readChain,
  restoreDataDir,
} from "@patina/checkpoint";
import { describeImage, generationIn } from "@patina/database";
import { carryOver } from "./carry-over.ts";
import { type OldData, noteRevertedRows } from "./reverted-rows.ts";
import { salvageReadable } from "../salvage/salvage-readable.ts";
import { applyAndVerifyChain, mergeBranches, rescueTrustedWrites, withTemporaryRestore } from "./restore-chains.ts";
import type { Say, StartOptions } from "./start-options.ts";
import { tipOf, type TrustedChainSearch } from "./trust.ts";

export interface RebuildDataDirOptions extends OldData, Pick<StartOptions, "onRestored"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The record of an operator's restore, if any. The database gets the record's generation, not the checkpoint's. */
  readonly operatorRestore?: GenerationRecord;
  /** This agent's search for trusted branches, which remembers the checkpoints that it has refused. */
  readonly guard?: TrustedChainSearch;
  /**
   * If that search has found no trusted branch, the agent falls back on the checkpoint that the operator chose. There
   * is then no `guard`, and this field has the ids that the search refused.
   */
  readonly refused?: readonly string[];
  /** If set, the old database's rows that this checkpoint lacks are saved to `salvage.ndjson` in the old directory. */
  readonly fence?: Manifest | undefined;
  /** The restore that began the generation. Unlike `operatorRestore`, it is also set for a later checkpoint. */
  readonly began?: GenerationRecord | undefined;
  readonly onProgress?: OnProgress;
}

/** Replaces the data directory. Returns the new path of the old directory, if there was one. */
export async function rebuildDataDir(options: RebuildDataDirOptions): Promise<string | undefined> {
  const { objects, nodeDir, branches, operatorRestore, fence, say, onProgress } = options;
  const [mainBranch] = branches;
  const newest = tipOf(mainBranch);
  const generation = operatorRestore?.generation ?? newest.generation;
  const bytes = chainBytes(branches.flat());
  say("this node starts from a checkpoint", { checkpoint: newest.id, generation, bytes, branches: branches.length });

  const { quarantine } = await restoreDataDir({
    objects,
    chain: mainBranch,
    dataDir: nodeDir,
    replace: true,
    quarantineName: quarantineNameIn(nodeDir, generation),
    // An interrupted restore may have left a finished database. Reuse that database if it has the right generation.
    isDone: (newDatabase) => generationIn(newDatabase) === generation,
    prepare: async (newDatabase, deltas) => {
      await buildDatabase(options, newDatabase, deltas);
      await carryOver({ nodeDir, say, record: options.began, nowMs: await objects.now() }, newDatabase);
      if (fence !== undefined) noteRevertedRows(options, fence, options.began);
    },
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  options.onRestored?.({ newest, operatorRestore });
  return quarantine;
}

/**
 * Returns an unused suffix for the old data directory. If an earlier restore into the same generation has taken the
 * usual suffix, `-2`, `-3` and so on is appended.
 */
export function quarantineNameIn(nodeDir: string, generation: number): string {
  const name = quarantineName(generation);
  for (let n = 1; ; n++) {
    const candidate = n === 1 ? name : `${name}-${n}`;
    if (!existsSync(`${nodeDir}.${candidate}`)) return candidate;
  }
}

export function quarantineName(generation: number): string {
  return `replaced-by-generation-${generation}`;
}

/** Builds the database in the file `image`, which initially holds the first branch's full checkpoint. */
async function buildDatabase(
  chosen: RebuildDataDirOptions,
  image: string,
  deltas: readonly FetchedDelta[],
): Promise<void> {
  const { objects, branches, operatorRestore, guard: search, say } = chosen;
  applyAndVerifyChain(image, branches[0], deltas, operatorRestore);
  const temporaryRestore = { objects, prefix: `${image}.branch-` };
  await mergeBranches(image, branches, temporaryRestore, search);
  if (search !== undefined) await rescueTrustedWrites(image, search, temporaryRestore);
  // The restore command has made its own search, and may have refused other checkpoints than this agent.
  const refusedByThisAgent = chosen.refused ?? search?.refusedIds ?? [];
  const refusedByRestoreCommand = operatorRestore?.refused ?? [];
  await salvageRefused(objects, image, [...refusedByThisAgent, ...refusedByRestoreCommand], say);
}

/**
 * An operator may still want the rows of refused checkpoints. This saves those that the new `database` lacks in files
 * beside it, for `patina salvage`.
 */
async function salvageRefused(
  objects: ObjectStore,
  database: string,
  checkpoints: readonly string[],
  say: Say,
): Promise<void> {
  for (const checkpoint of checkpoints) {
    const { cluster, holdings } = describeImage(database);
    const file = `salvage.refused-${checkpoint}.ndjson`;
    try {
      const chain = await readChain(objects, cluster, checkpoint);
      const rows = await withTemporaryRestore({ objects, chain, prefix: `${database}.refused-` }, (copyPath) =>
        salvageReadable(copyPath, parseHoldings(holdings), join(dirname(database), file), { restored: database, say }),
      );
      say("saved the rows of a refused checkpoint", { rows, file });
    } catch (thrown) {
      // A checkpoint that the node does not need must not keep it from starting.
      if (!(thrown instanceof AppError && /^checkpoint-|^disk-full$|-archived$/.test(thrown.code))) throw thrown;
      say("cannot save the rows of a refused checkpoint", { checkpoint, reason: thrown.message });
    }
  }
}
