/**
 * Finds a checkpoint for `patina checkpoint show` and `verify`. A checkpoint's id does not name its cluster, so the
 * store of each selected cluster is searched for the manifest, which is the object that describes the checkpoint.
 */
import { AppError } from "@patina/base";
import { type Manifest, readManifest } from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { openFleetStore } from "@patina/restore";
import { type ClusterFlags, clustersOf } from "./checkpoint-clusters.js";

/**
 * Finds the selected cluster that has this checkpoint. A damaged manifest is an error, not a reason to try the next
 * cluster.
 */
export async function findCheckpoint(
  fleet: Fleet,
  id: string,
  options: ClusterFlags,
): Promise<{ cluster: string; manifest: Manifest }> {
  let unknown: AppError | undefined;
  for (const cluster of clustersOf(fleet, options)) {
    const objects = await openFleetStore(fleet, cluster);
    try {
      return { cluster, manifest: await readManifest(objects, cluster, id) };
    } catch (thrown) {
      if (!(thrown instanceof AppError) || thrown.code !== "checkpoint-unknown") throw thrown;
      unknown ??= thrown;
    }
  }
  throw unknown ?? new AppError("checkpoint-unknown", `there is no checkpoint ${id}`);
}
