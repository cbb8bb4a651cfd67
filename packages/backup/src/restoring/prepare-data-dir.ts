/**
 * Builds a new data directory from checkpoints that the caller has chosen, and puts it in place of the old one:
 *
 * 1. Download the first branch, which is a full checkpoint and its deltas, and turn it into a database file (`image`).
 * 2. Merge any other branches, such as the checkpoints from the other side of a network partition.
 * 3. Carry over from the old directory what a restore must not undo, and save the rows that it loses to a file.
 * 4. Rename ("quarantine") the old directory, for example to `node.replaced-by-generation-3`, and move the new one in.
 *
 * A generation is the numbered period between two restores by an operator. A starting agent gets here through
 * `prepareDataDir` in `restore-at-start.ts`, which decides whether it has to restore at all.
 */
import { existsSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { chainBytes, type Manifest, type OnProgress, restoreDataDir } from "@patina/checkpoint";
import { generationIn, revokeIn } from "@patina/database";
import { newNodeId } from "@patina/system";
import { buildDatabase, type ChosenCheckpoints } from "./build-database.js";
import { tipOf } from "./guarded-search.js";
import { keepOwnRows, revocationsIn, salvageInto } from "./old-database.js";
import type { StartOptions } from "./start-options.js";

/**
 * The node's own files, which survive a restore. `followed.db` caches other regions' machines, which a restore here
 * does not affect.
 */
export const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

export interface BeginFrom extends ChosenCheckpoints, Pick<StartOptions, "nodeDir" | "onRestored"> {
  /** If set, rows of the old database that were written after this checkpoint are saved to a file. */
  readonly fence?: Manifest | undefined;
  readonly onProgress?: OnProgress;
}

/**
 * Replaces the data directory with a checkpoint, except the node's own files. Returns the new path of the old
 * directory, if there was one; its `salvage.ndjson` has the rows that the checkpoint lacks.
 */
export async function beginFrom(begin: BeginFrom): Promise<string | undefined> {
  const { objects, nodeDir, branches, opened, say, onProgress } = begin;
  const [chain] = branches;
  const newest = tipOf(chain);
  // Unless an operator's restore has `opened` a new generation, the node joins that of the checkpoint.
  const generation = opened?.generation ?? newest.generation;
  const bytes = chainBytes(branches.flat());
  say("this node starts from a checkpoint", { checkpoint: newest.id, generation, bytes, branches: branches.length });
  const { quarantine } = await restoreDataDir({
    objects,
    chain,
    dataDir: nodeDir,
    replace: true,
    quarantineName: quarantineNameIn(nodeDir, generation),
    // If an interrupted restore has left a finished database, it is reused only if it has the right generation.
    isDone: (image) => generationIn(image) === generation,
    prepare: async (image, deltas) => {
      await buildDatabase(begin, image, deltas);
      await carryOver(begin, image);
      saveLostRows(begin, image);
    },
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  begin.onRestored?.({ newest, opened });
  return quarantine;
}

/** Revoked tokens stay revoked, and the node keeps its rows and files. */
async function carryOver({ objects, nodeDir, say }: BeginFrom, image: string): Promise<void> {
  const revocations = revocationsIn(nodeDir, say);
  // The revocations are written into the new database at the present time, under a newly invented node id.
  const writer = { node: newNodeId(), wallMs: Math.floor(await objects.now()) };
  revokeIn(image, revocations, writer);
  // If the region removed this worker automatically while it was away, the checkpoint lacks the worker's rows.
  keepOwnRows(nodeDir, image, say);
  await keepOwnFiles(nodeDir, dirname(image));
}

function saveLostRows({ nodeDir, fence: sinceCheckpoint, say }: BeginFrom, image: string): void {
  if (sinceCheckpoint !== undefined) salvageInto(nodeDir, sinceCheckpoint, say, image);
}

async function keepOwnFiles(from: string, to: string): Promise<void> {
  for (const name of OWN_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
}

/**
 * Returns an unused suffix for the old data directory. An earlier restore into the same generation may have taken the
 * usual one.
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
