/**
 * A claim on the work of a period: a create-only object, so that members that cannot reach each other do not both take a base.
 * It only saves work, since two checkpoints at once do no harm. The claim of a dead owner expires by the store's clock, and the
 * next attempt is a new object.
 */
import { canonicalBytes } from "../manifest/canonical-json.js";
import { isFutureDated } from "../manifest/future-dated.js";
import { claimKey, type Work } from "../manifest/keys.js";
import type { ObjectStore } from "../object-store.js";

export interface Claim {
  readonly work: Work;
  readonly period: number;
  readonly generation: number;
  /** The node that claims the work. */
  readonly by: string;
  /** A claim of another node that is older than this has expired. */
  readonly ttlMs: number | ((claimedAtMs: number) => number);
}

/** The number of owners that may die in one period. After that, the work waits for the next period. */
const ATTEMPTS_MAX = 20;

/** Whether this node has to do the work. */
export async function claimPeriod(objects: ObjectStore, cluster: string, claim: Claim): Promise<boolean> {
  const bytes = canonicalBytes({ fmt: 1, by: claim.by });
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const key = claimKey(cluster, claim, attempt);
    if ((await objects.putIfAbsent(key, bytes)) === "created") return true;
    const found = await objects.head(key);
    if (found === undefined) return false; // The claim was garbage-collected meanwhile, so the period is long over.
    const nowMs = await objects.now();
    const ttlMs = typeof claim.ttlMs === "number" ? claim.ttlMs : claim.ttlMs(found.modifiedAtMs);
    // A claim from before the clock was set back would otherwise hold for as long as the step.
    if (nowMs - found.modifiedAtMs <= ttlMs && !isFutureDated(found.modifiedAtMs, nowMs)) return false;
  }
  return false;
}
