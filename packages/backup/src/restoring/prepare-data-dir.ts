/**
 * Builds a new data directory from checkpoints that the caller has chosen, and swaps it with the old directory. The old
 * directory is kept under a new name ("quarantined"), such as `node.replaced-by-generation-3`. A generation is the
 * numbered period between two restores by an operator.
 */
import { existsSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { chainBytes, type Manifest, type OnProgress, restoreDataDir } from "@patina/checkpoint";
import { generationIn } from "@patina/database";
import { buildDatabase, type ChosenCheckpoints } from "./build-database.js";
import { carryOverRows } from "./carry-over.js";
import { tipOf } from "./guarded-search.js";
import { saveRevertedRows } from "./old-database.js";
import type { StartOptions } from "./start-options.js";

/**
 * The node's own files, which are copied to the new directory. `followed.db` caches other regions' machines, and so
 * stays valid when this region is restored.
 */
export const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

export interface RebuildDataDirOptions extends ChosenCheckpoints, Pick<StartOptions, "nodeDir" | "onRestored"> {
  /** If set, the old database's rows that this checkpoint lacks are saved to `salvage.ndjson` in the old directory. */
  readonly fence?: Manifest | undefined;
  readonly onProgress?: OnProgress;
}

/** Replaces the data directory. Returns the new path of the old directory, if there was one. */
export async function rebuildDataDir(options: RebuildDataDirOptions): Promise<string | undefined> {
  const { objects, nodeDir, branches, opened: operatorRestore, fence, say, onProgress } = options;
  // A branch is a full checkpoint and its deltas. A network partition can leave one branch for each side.
  const [mainBranch] = branches;
  const newest = tipOf(mainBranch);
  const generation = operatorRestore?.generation ?? newest.generation;
  const bytes = chainBytes(branches.flat());
  say("this node starts from a checkpoint", { checkpoint: newest.id, generation, bytes, branches: branches.length });

  // This downloads the main branch into a new directory, calls `prepare`, and then swaps the two directories.
  const { quarantine } = await restoreDataDir({
    objects,
    chain: mainBranch,
    dataDir: nodeDir,
    replace: true,
    quarantineName: quarantineNameIn(nodeDir, generation),
    // An interrupted restore may have left a finished database. Reuse that database if it has the right generation.
    isDone: (newDatabase) => generationIn(newDatabase) === generation,
    prepare: async (newDatabase, deltas) => {
      await buildDatabase(options, newDatabase, deltas); // Applies the deltas, and merges the other branches.
      await carryOverRows(options, newDatabase); // Keeps rows that must survive, such as revocations of tokens.
      await keepOwnFiles(nodeDir, dirname(newDatabase));
      if (fence !== undefined) saveRevertedRows(nodeDir, fence, say, newDatabase);
    },
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  options.onRestored?.({ newest, opened: operatorRestore });
  return quarantine;
}

async function keepOwnFiles(from: string, to: string): Promise<void> {
  for (const name of OWN_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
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
