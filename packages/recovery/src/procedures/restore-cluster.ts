/**
 * Restores a region or the global tier from a checkpoint as a new generation. The generation is opened create-only, so that two
 * operators cannot both do it. Data directories on this machine are restored at once; agents elsewhere restore themselves when
 * they start. The new generation refuses members of the old one.
 */
import { existsSync, readdirSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { AppError, must } from "@patina/base";
import {
  ChainSearch,
  type Damaged,
  type GenerationRecord,
  type Manifest,
  type ObjectStore,
  type OnProgress,
} from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { agentsOfCluster, type Fleet } from "@patina/fleet";
import { beginFrom } from "../restoring/prepare-data-dir.js";
import { newestRestorable } from "../restoring/restore-aside.js";
import { checkpointStoreOf, testRestorePrefix } from "./checkpoint-store.js";
import { openNextGeneration, publishedGeneration } from "./generations.js";

export interface RestoreCluster {
  readonly fleet: Fleet;
  /** A region, or `global`. */
  readonly cluster: string;
  /** A checkpoint id, a time, or `latest`. */
  readonly from: string;
  /** Moves directories that hold data aside. Without it, they are an error. */
  readonly replace: boolean;
  readonly onProgress: (agent: string, ...progress: Parameters<OnProgress>) => void;
  /** Receives a message for each further step. */
  readonly say: (message: string) => void;
}

export interface RestoredCluster {
  readonly cluster: string;
  readonly checkpoint: string;
  readonly generation: number;
  readonly digest: string;
  /** The time of the last write in the checkpoint, about. */
  readonly takenAt: string;
  /** Newer checkpoints that could not be restored. Their writes are missing. */
  readonly damaged: readonly Damaged[];
  readonly agents: readonly { readonly agent: string; readonly quarantine: string | null }[];
  /** True if the agents were started again. Without a running supervisor, the operator has to do that. */
  readonly started: boolean;
}

/** The effects of a restore, for `--dry-run`. */
export interface RestorePlan {
  readonly cluster: string;
  readonly checkpoint: string;
  readonly takenAt: string;
  /** The number of checkpoints: a base and the deltas after it. */
  readonly checkpoints: number;
  readonly bytes: number;
  /** Bytes that each agent fetches from the object store. */
  readonly storedBytes: number;
  /** The rows of the base by table. */
  readonly rows: Readonly<Record<string, number>>;
  /** Writes of the last so many seconds are lost. */
  readonly lostSeconds: number;
  /** The generation that the restore opens. */
  readonly generation: number;
}

interface LocalDir {
  readonly name: string;
  readonly dir: string;
}

export async function planRestore(objects: ObjectStore, cluster: string, from: string): Promise<RestorePlan> {
  const search = await ChainSearch.from(objects, cluster, from);
  const chain = await search.next(); // Only the restore itself reads the data.
  if (chain === undefined) throw search.exhausted;
  const newest = must(chain.at(-1), "a checkpoint");
  const chunks = chain.flatMap(({ content }) => content.chunks);
  return {
    cluster,
    checkpoint: newest.id,
    takenAt: new Date(newest.takenAtMs).toISOString(),
    checkpoints: chain.length,
    bytes: chunks.reduce((sum, { bytes }) => sum + bytes, 0),
    storedBytes: chunks.reduce((sum, { stored }) => sum + stored, 0),
    rows: Object.fromEntries(Object.entries(chain[0]?.tables ?? {}).map(([table, { rows }]) => [table, rows ?? 0])),
    lostSeconds: Math.max(0, Math.round(((await objects.now()) - newest.takenAtMs) / 1000)),
    generation: newest.generation + 1,
  };
}

/**
 * Restores the checkpoint into a temporary directory before anything is changed. If it is damaged, and `from` is no id, an older one takes
 * its place. A later error names the directory, and leaves each one either untouched or restored; running the command again continues.
 */
export async function restoreCluster(restore: RestoreCluster): Promise<RestoredCluster> {
  const { fleet, cluster, from, replace, say } = restore;
  const dirs = localDirs(fleet, cluster);
  if (!replace) for (const { dir } of dirs) refuseNonEmpty(dir);
  const objects = await checkpointStoreOf(fleet, cluster);
  const { chain, damaged } = await newestRestorable(
    { objects, cluster, which: from, prefix: testRestorePrefix() },
    ({ checkpoint, reason }) => say(`${checkpoint} cannot be restored: ${reason}`),
  );
  const manifest = must(chain.at(-1), "a checkpoint");

  const published = await publishedGeneration(fleet, cluster, say);
  const control = await runningControl(fleet);
  await control?.request(`/clusters/${cluster}/stop`, { method: "POST", timeoutMs: 60_000 });
  try {
    for (const { dir } of dirs) DataDir.assertUnused(dir);
    const opened = await openNextGeneration(objects, { cluster, manifest, known: [published], reason: "restore" });
    const agents = await restoreDirs(restore, { objects, chain, opened, dirs });
    const { id: checkpoint, digest, takenAtMs } = manifest;
    const takenAt = new Date(takenAtMs).toISOString();
    const started = control !== undefined;
    return { cluster, checkpoint, generation: opened.generation, digest, takenAt, damaged, agents, started };
  } finally {
    await control?.request(`/clusters/${cluster}/start`, { method: "POST", timeoutMs: 120_000 });
  }
}

async function restoreDirs(
  { onProgress, say }: RestoreCluster,
  parts: {
    readonly objects: ObjectStore;
    readonly chain: readonly Manifest[];
    readonly opened: GenerationRecord;
    readonly dirs: readonly LocalDir[];
  },
): Promise<RestoredCluster["agents"]> {
  const { dirs, ...from } = parts;
  const restored: RestoredCluster["agents"][number][] = [];
  for (const { name, dir } of dirs) {
    const quarantine = await beginFrom({
      ...from,
      fence: from.chain.at(-1),
      nodeDir: dir,
      say: (message, details) => say(`${name}: ${message} ${JSON.stringify(details)}`),
      onProgress: (progress) => onProgress(name, progress),
    });
    restored.push({ agent: name, quarantine: quarantine ?? null });
  }
  return restored;
}

/** The data directories on this machine, according to the fleet file. Agents without one there restore themselves. */
function localDirs(fleet: Fleet, cluster: string): LocalDir[] {
  return agentsOfCluster(fleet, cluster).flatMap(({ name, node_dir: dir }) =>
    dir === undefined ? [] : [{ name, dir }],
  );
}

function refuseNonEmpty(dir: string): void {
  const content = existsSync(dir) ? readdirSync(dir).filter((name) => name !== "lock") : [];
  if (content.length === 0) return;
  throw new AppError("data-dir-not-empty", `${dir} holds data`, {
    hint: "Add --replace to move it aside (under another name) and restore in its place.",
  });
}

/** The supervisor of a local fleet, if it is running. */
async function runningControl({ control }: Fleet): Promise<PatinaClient | undefined> {
  if (control === undefined) return undefined;
  const client = new PatinaClient(control);
  const answers = await client.request("/agents", { timeoutMs: 1000 }).then(
    () => true,
    () => false,
  );
  return answers ? client : undefined;
}
