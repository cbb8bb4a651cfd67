/** Builds a new data directory beside the old one, from checkpoints that the caller has chosen. */
import { dirname, join } from "node:path";
import { AppError, parseHoldings } from "@patina/base";
import {
  type Branches,
  chainBytes,
  type FetchedDelta,
  type GenerationRecord,
  type ObjectStore,
  readChain,
  stageDataDir,
} from "@patina/checkpoint";
import { describeImage } from "@patina/database";
import { salvageReadable } from "../salvage/salvage-readable.ts";
import { applyAndVerifyChain, mergeBranches, rescueTrustedWrites, withTemporaryRestore } from "./restore-chains.ts";
import type { Restored } from "./restore-event.ts";
import type { Say, StartOptions } from "./start-options.ts";
import { tipOf, type TrustedChainSearch } from "./trust.ts";

export interface RebuildDataDirOptions extends Pick<StartOptions, "nodeDir" | "say" | "onProgress"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The operator's restore, if the first branch is its initial checkpoint. The database gets its generation. */
  readonly operatorRestore?: Pick<GenerationRecord, "generation" | "floor" | "refused">;
  /** This agent's search for trusted branches, which remembers the checkpoints that it has refused. */
  readonly guard?: TrustedChainSearch;
  /**
   * If that search has found no trusted branch, the agent falls back on the checkpoint that the operator chose. There
   * is then no `guard`, and this field has the ids that the search refused.
   */
  readonly refused?: readonly string[];
}

export interface Rebuilt {
  readonly directory: string;
  /** The checkpoint that the database was built from. Undefined if the directory has no database. */
  readonly newest: Restored["newest"] | undefined;
  /** Whether that is the checkpoint which an operator chose. */
  readonly isInitial: boolean;
}

export async function rebuildDataDir(options: RebuildDataDirOptions): Promise<Rebuilt> {
  const { objects, nodeDir, branches, operatorRestore, say, onProgress } = options;
  const [chain] = branches;
  const { id, takenAtMs, generation: takenIn } = tipOf(chain);
  const generation = operatorRestore?.generation ?? takenIn;
  const bytes = chainBytes(branches.flat());
  say("this node starts from a checkpoint", { checkpoint: id, generation, bytes, branches: branches.length });
  const directory = await stageDataDir({
    objects,
    chain,
    dataDir: nodeDir,
    prepare: async (newDatabase, deltas) => buildDatabase(options, newDatabase, deltas),
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  return { directory, newest: { id, takenAtMs }, isInitial: operatorRestore !== undefined };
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
