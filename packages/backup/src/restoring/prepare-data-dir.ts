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
import {
  chainBytes,
  type GenerationRecord,
  type Branches,
  type Manifest,
  type ObjectStore,
  type OnProgress,
  restoreDataDir,
  type FetchedDelta,
} from "@patina/checkpoint";
import { generationIn, revokeIn } from "@patina/database";
import { newNodeId } from "@patina/system";
import { adoptChain } from "./adopt-chain.js";
import { type GuardedSearch, tipOf } from "./guarded-search.js";
import { mergeBranches, mergeRelayed } from "./merge-branches.js";
import { keepOwnRows, revocationsIn, salvageInto } from "./old-database.js";
import { salvageRefused } from "./refused-rows.js";
import type { StartOptions } from "./start-options.js";

/**
 * The node's own files, which survive a restore. `followed.db` caches other regions' machines, which a restore here
 * does not affect.
 */
export const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

export interface BeginFrom extends Pick<StartOptions, "nodeDir" | "say" | "onRestored"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The record of the generation to start. Without it, the node joins the checkpoint's own generation. */
  readonly opened?: GenerationRecord;
  /** If set, rows of the old database that were written after this checkpoint are saved to a file. */
  readonly fence?: Manifest | undefined;
  /** The search that chose the branches. It also knows the checkpoints that it rejected, such as a revoked host's. */
  readonly guard?: GuardedSearch;
  /**
   * The ids of rejected checkpoints, whose additional rows are saved to files. The default is those that `guard`
   * rejected.
   */
  readonly refused?: readonly string[];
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

/** Steps 1 and 2, after the download. */
async function buildDatabase(begin: BeginFrom, image: string, deltas: readonly FetchedDelta[]): Promise<void> {
  const { objects, branches, opened, guard: search, say } = begin;
  adoptChain(image, branches[0], deltas, opened); // Applies the deltas to the full checkpoint, and verifies the result.
  const temporaryRestore = { objects, prefix: `${image}.branch-` };
  await mergeBranches(image, branches, temporaryRestore, search);
  // A rejected checkpoint may also have other members' writes. Merge those, and save its remaining rows to files.
  if (search !== undefined) await mergeRelayed(image, search, temporaryRestore);
  await salvageRefused(objects, image, rejectedCheckpointIds(begin), say);
}

function rejectedCheckpointIds({ refused, guard: search, opened: generationRecord }: BeginFrom): string[] {
  const byThisAgent = refused ?? search?.refusedIds ?? [];
  const byRestoreCommand = generationRecord?.refused ?? [];
  return [...byThisAgent, ...byRestoreCommand];
}

/** Step 3. Revoked tokens stay revoked, and the node keeps its rows and files. */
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
