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
  foreignStore,
  hasCheckpoints,
  verifyCheckpoint,
} from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { newBytes } from "@patina/system";
import type { MoveStore } from "./move-request.js";
import type { RunningHost } from "./survey.js";

/**
 * Checks that every cluster in the old store belongs to this fleet, because the move record stops the checkpoints of
 * all of them.
 */
export async function refuseForeign(
  move: MoveStore,
  source: ObjectStore,
  running: readonly RunningHost[],
): Promise<void> {
  for (const cluster of (await listAllCheckpoints(source)).keys()) {
    if (move.retired.includes(cluster)) continue;
    if (!clustersOf(move.fleet).includes(cluster)) {
      throw new AppError(
        "store-foreign",
        `${source.url} has checkpoints of ${cluster}, which this fleet does not know`,
        {
          hint: "Another fleet may use this store, and the move would stop its checkpoints. If not, delete that cluster's folder under v1/.",
        },
      );
    }
    const { authorities, nodes } = move.claimantOf(cluster);
    const members = running.flatMap((host) => (host.cluster === cluster ? host.node : []));
    const ownership = await checkOwnership(source, cluster, { authorities, nodes: [...nodes, ...members] });
    if (ownership !== "own") throw foreignStore(source, cluster);
  }
}

/** Detects two URLs for the same empty store, by writing an object through one and looking for it through the other. */
export async function refuseSameStore(former: ObjectStore, next: ObjectStore): Promise<void> {
  if (await hasCheckpoints(former)) return;
  const key = `moves/probe-${Buffer.from(newBytes(8)).toString("hex")}.json`;
  await next.putIfAbsent(key, Buffer.from('{"fmt":1}'));
  if ((await former.head(key)) === undefined) return;
  throw new AppError("store-differs", `${next.url} is the same store as ${former.url}`, {
    hint: "Move to an empty bucket or prefix.",
  });
}

/** Verifies each cluster's newest checkpoint in the new store. A cluster without any checkpoint passes. */
export async function refuseDamagedCopy({ fleet }: MoveStore, fresh: ObjectStore): Promise<void> {
  for (const cluster of clustersOf(fleet)) {
    const report = await verifyCheckpoint(fresh, cluster, "latest", { data: true }).catch((thrown: unknown) => {
      if (asAppError(thrown).code !== "checkpoint-unknown") throw thrown;
    });
    const finding = report?.findings[0];
    if (finding === undefined) continue;
    const message = `the newest checkpoint of ${cluster} cannot be restored from ${fresh.url}: ${finding.object} is ${finding.problem}`;
    throw new AppError("checkpoint-damaged", message, {
      hint: "The fleet still uses its former store. Take a new checkpoint with `patina checkpoint create`, or restore that cluster if its agents wait, and run the command again.",
    });
  }
}

function clustersOf({ regions }: Fleet): string[] {
  return [GLOBAL_CLUSTER, ...Object.keys(regions)];
}
