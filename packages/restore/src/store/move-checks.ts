/**
 * Inspects both object stores before `patina fleet move-store` commits a move. The old store must hold only this
 * fleet's checkpoints, the new store must really be another one, and the copied checkpoints must be restorable. Each
 * function throws if its check fails, and the fleet then keeps using the old store.
 */
import { AppError, asAppError } from "@patina/base";
import {
  type ObjectStore,
  listAllCheckpoints,
  checkOwnership,
  foreignStoreError,
  hasCheckpoints,
  hasLeft,
  movedError,
  verifyCheckpoint,
} from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { newBytes } from "@patina/system";
import type { MoveStore } from "./move-request.ts";
import type { RunningHost } from "./survey.ts";

/**
 * Checks that every cluster that the move marker would stop belongs to this fleet. Unless one cluster moves alone,
 * these are all clusters in the old store, including those of any other fleet.
 */
export async function assertOwnsAllClusters(
  move: MoveStore,
  oldStore: ObjectStore,
  running: readonly RunningHost[],
): Promise<void> {
  for (const cluster of (await listAllCheckpoints(oldStore)).keys()) {
    if (!isMoving(move, cluster)) continue;
    // The cluster's own move is unfinished, or the fleet directory is outdated. Copying would revive old checkpoints.
    if (await hasLeft(oldStore, cluster)) throw movedError(oldStore, { to: undefined, cluster });
    if (move.retired.includes(cluster)) continue; // A former region of this fleet.
    if (!clustersOf(move.fleet).includes(cluster)) {
      throw new AppError(
        "store-foreign",
        `${oldStore.url} has checkpoints of ${cluster}, which this fleet does not know`,
        {
          hint: "Another fleet may use this store, and the move would stop its checkpoints. If not, delete that cluster's folder under v1/.",
        },
      );
    }
    // Another fleet may have a cluster of the same name, so the checkpoints must match this fleet's CAs or node ids.
    const { authorities, nodes } = move.claimantOf(cluster);
    const members = running.flatMap((host) => (host.cluster === cluster ? host.node : []));
    const ownership = await checkOwnership(oldStore, cluster, { authorities, nodes: [...nodes, ...members] });
    if (ownership !== "own") throw foreignStoreError(oldStore, cluster);
  }
}

/** Detects two URLs for the same empty store, by writing an object through one and looking for it through the other. */
export async function assertDistinctStores(oldStore: ObjectStore, newStore: ObjectStore): Promise<void> {
  // The caller has already checked that the new store is not in use. If the old store is in use, the two must differ.
  if (await hasCheckpoints(oldStore)) return;
  const key = `moves/probe-${Buffer.from(newBytes(8)).toString("hex")}.json`;
  await newStore.putIfAbsent(key, Buffer.from('{"fmt":1}'));
  if ((await oldStore.head(key)) === undefined) return;
  throw new AppError("store-differs", `${newStore.url} is the same store as ${oldStore.url}`, {
    hint: "Move to an empty bucket or prefix.",
  });
}

/** Verifies each cluster's newest checkpoint in the new store. A cluster without any checkpoint passes. */
export async function assertCopyRestorable(move: MoveStore, newStore: ObjectStore): Promise<void> {
  for (const cluster of clustersOf(move.fleet).filter((it) => isMoving(move, it))) {
    const report = await verifyCheckpoint(newStore, cluster, "latest", { data: true }).catch((thrown: unknown) => {
      if (asAppError(thrown).code !== "checkpoint-unknown") throw thrown;
    });
    const finding = report?.findings[0];
    if (finding === undefined) continue;
    const message = `the newest checkpoint of ${cluster} cannot be restored from ${newStore.url}: ${finding.object} is ${finding.problem}`;
    throw new AppError("checkpoint-damaged", message, {
      hint: "The fleet still uses its former store. Take a new checkpoint with `patina checkpoint create`, or restore that cluster if its agents wait, and run the command again.",
    });
  }
}

function isMoving({ cluster: alone, separate }: MoveStore, cluster: string): boolean {
  return alone === undefined ? !separate.includes(cluster) : cluster === alone;
}

function clustersOf({ regions }: Fleet): string[] {
  return [GLOBAL_CLUSTER, ...Object.keys(regions)];
}
