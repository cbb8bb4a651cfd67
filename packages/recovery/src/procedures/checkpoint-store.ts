/** Opens the object store of a cluster's checkpoints with its key. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { type ObjectStore, openCheckpointStore } from "@patina/checkpoint";
import type { Fleet } from "@patina/fleet";
import { newBytes, systemNow } from "@patina/system";

/** Throws `config-invalid` if the fleet has no store. */
export async function checkpointStoreOf(fleet: Fleet, cluster: string): Promise<ObjectStore> {
  const checkpoints = fleet.checkpoints_by_cluster?.[cluster] ?? fleet.checkpoints;
  if (checkpoints === undefined) {
    throw new AppError("config-invalid", "the fleet names no object store for checkpoints", {
      hint: 'Set checkpoint.store at its agents, or add "checkpoints": "file:///…" or "s3://…" to its fleet file.',
    });
  }
  const keyFile = fleet.checkpoint_key_file;
  return openCheckpointStore(checkpoints, { wallMs: () => systemNow().wallMs, keyFile, entropy: newBytes });
}

/** Test restores of this machine go to directories that begin with this path. `TMPDIR` selects another disk. */
export const testRestorePrefix = (): string => join(tmpdir(), "patina-restore-");
