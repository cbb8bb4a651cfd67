/** Opens the object store of a cluster's checkpoints with its key. */
import { existsSync, readdirSync, readlinkSync, rmSync, statSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import {
  foreignStore,
  guardWrites,
  markOf,
  movedError,
  type ObjectStore,
  openCheckpointStore,
  openObjectStore,
} from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { newBytes, systemNow } from "@patina/system";

/** Throws `config-invalid` if the fleet has no store. */
export async function checkpointStoreOf(fleet: Fleet, cluster: string): Promise<ObjectStore> {
  const checkpoints = fleet.checkpoints_by_cluster?.[cluster] ?? fleet.checkpoints;
  if (checkpoints === undefined) {
    throw new AppError("config-invalid", "the fleet names no object store for checkpoints", {
      hint: 'Set checkpoint.store at its agents, or add "checkpoints": "file:///…" or "s3://…" to its fleet file.',
    });
  }
  return openStore(checkpoints, fleet.checkpoint_key_file);
}

export async function openStore(url: string, keyFile: string | undefined): Promise<ObjectStore> {
  return openCheckpointStore(url, { wallMs: () => systemNow().wallMs, keyFile, entropy: newBytes });
}

/** For a store that the operator names to be read. It may be one that its fleet has left, and `say` then gets a warning. */
export async function openSource(
  url: string,
  keyFile: string | undefined,
  say: (message: string) => void,
): Promise<ObjectStore> {
  const bare = openObjectStore(url);
  const mark = await markOf(bare);
  if (mark !== undefined) say(`${movedError(bare, mark).message}.`);
  return openCheckpointStore(url, { wallMs: () => systemNow().wallMs, keyFile, isFenced: false, entropy: newBytes });
}

/** For a store that may be another fleet's. Not even a pin is written. */
export function readOnly(objects: ObjectStore, cluster: string): ObjectStore {
  return guardWrites(objects, async () => Promise.reject(foreignStore(objects, cluster)));
}

/**
 * Test restores of this process go to directories that begin with this path. `TMPDIR` selects another disk. Deletes what killed commands
 * have left there, which may be whole databases.
 */
export function testRestorePrefix(): string {
  if (!existsSync("/proc/self/ns/pid")) return join(tmpdir(), "patina-restore-");
  // A process id means nothing to another host or container that shares the directory.
  const start = `patina-restore-${hostname()}-${readlinkSync("/proc/self/ns/pid").replaceAll(/\D/g, "")}-`;
  for (const name of readdirSync(tmpdir()).filter((each) => each.startsWith(start))) {
    const path = join(tmpdir(), name);
    const isOwn = statSync(path, { throwIfNoEntry: false })?.uid === process.getuid?.();
    if (isOwn && !existsSync(`/proc/${Number.parseInt(name.slice(start.length))}`))
      rmSync(path, { recursive: true, force: true });
  }
  return join(tmpdir(), `${start}${readlinkSync("/proc/self")}-`);
}
