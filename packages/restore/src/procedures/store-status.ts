/**
 * Reads a cluster's status from its object store, for `patina status` when the cluster's agents are not responding. The
 * store shows how old the newest checkpoint is, whether a restore is waiting for agents to start, and why empty agents
 * cannot restore their data. Nothing is written to the store.
 */
import {
  type GenerationRecord,
  readLatestGenerationRecord,
  listCheckpoints,
  newestUnlessFutureDated,
  highestGenerationInUse,
  readWaitingReason,
} from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { systemNow } from "@patina/system";
import { remedyForLoss } from "@patina/backup";
import { namedStore, openFleetStore } from "./fleet-store.ts";

export interface StoreStatus {
  /** The age of the newest checkpoint. Undefined if there is none, or `wantsAge` was false. */
  readonly ageMs: number | undefined;
  /** The record of the latest restore, if no agent has taken a checkpoint since. It too requires `wantsAge`. */
  readonly unstarted: GenerationRecord | undefined;
  /** Why empty agents are waiting instead of starting, followed by the remedy. */
  readonly waiting: string | undefined;
}

/** Returns undefined if the fleet has no store. The store's errors are passed on. */
export async function readStoreStatus(
  fleet: Fleet,
  cluster: string,
  wantsAge: boolean,
): Promise<StoreStatus | undefined> {
  if (namedStore(fleet, cluster) === undefined) return undefined;
  const objects = await openFleetStore(fleet, cluster, { patience: "none" });
  // Use this host's clock. Reading the time of a directory store requires a write, and the directory may not even exist
  // on this host.
  const nowMs = systemNow().wallMs;
  // A cluster begins in generation 1, and each restore increases that number.
  const generation = Math.max(1, await highestGenerationInUse(objects, cluster));
  // Agents that start with empty disks and cannot restore their data leave the reason in the store.
  const waiting = await readWaitingReason(objects, cluster, { generation, nowMs });
  let checkpoints = wantsAge ? await listCheckpoints(objects, cluster, { generation }) : [];
  // A new generation has no checkpoints of its own until its agents have started, so fall back to all checkpoints.
  const isGenerationEmpty = wantsAge && checkpoints.length === 0;
  if (isGenerationEmpty) checkpoints = await listCheckpoints(objects, cluster);
  const newest = newestUnlessFutureDated(checkpoints, nowMs);
  const isUnstarted = isGenerationEmpty && generation > 1;
  return {
    unstarted: isUnstarted ? await readLatestGenerationRecord(objects, cluster) : undefined,
    ageMs: newest && Math.max(0, nowMs - newest.takenAtMs),
    waiting: waiting && `${waiting.reason}. ${remedyForLoss(cluster)}`,
  };
}
