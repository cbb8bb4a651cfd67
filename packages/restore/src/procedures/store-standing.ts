/** What the store tells `patina status` about a cluster whose agents do not answer. Only reads. */
import {
  type GenerationRecord,
  latestGeneration,
  listCheckpoints,
  newestAt,
  newestGeneration,
  readWaiting,
} from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { systemNow } from "@patina/system";
import { remedyForLoss } from "@patina/backup";
import { namedStore, openFleetStore } from "./fleet-store.js";

export interface StoreStanding {
  /** The age of the newest checkpoint of the newest generation, if it was asked for and there is one. */
  readonly ageMs: number | undefined;
  /** The newest generation, if no agent has taken a checkpoint in it since an operator opened it. */
  readonly unstarted: GenerationRecord | undefined;
  /** Why agents wait, with the remedy. */
  readonly waiting: string | undefined;
}

/** Undefined if the fleet names no store. Throws as the store does. */
export async function storeStandingOf(
  fleet: Fleet,
  cluster: string,
  wantsAge: boolean,
): Promise<StoreStanding | undefined> {
  if (namedStore(fleet, cluster) === undefined) return undefined;
  const objects = await openFleetStore(fleet, cluster, { patience: "none" });
  // A directory tells its time by a write, and may not even exist on this host.
  const nowMs = systemNow().wallMs;
  const generation = Math.max(1, await newestGeneration(objects, cluster));
  const waiting = await readWaiting(objects, cluster, { generation, nowMs });
  const listed = wantsAge ? await listCheckpoints(objects, cluster, { generation }) : [];
  // A generation has only its opening until its agents have started.
  const newest = newestAt(wantsAge && listed.length === 0 ? await listCheckpoints(objects, cluster) : listed, nowMs);
  const isUnstarted = wantsAge && generation > 1 && listed.length === 0;
  return {
    unstarted: isUnstarted ? await latestGeneration(objects, cluster) : undefined,
    ageMs: newest && Math.max(0, nowMs - newest.takenAtMs),
    waiting: waiting && `${waiting.reason}. ${remedyForLoss(cluster)}`,
  };
}
