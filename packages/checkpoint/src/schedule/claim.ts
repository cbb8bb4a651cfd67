/**
 * Lets a member claim one period's work, such as today's full checkpoint, by creating an object in the store. This
 * keeps both sides of a network partition from doing the same work. A claim is only an optimisation, because two
 * simultaneous checkpoints do no harm. If its owner dies, the claim expires by the store's clock, and another member
 * creates a claim with the next attempt number.
 */
import { canonicalBytes } from "../manifest/canonical-json.ts";
import { isFutureDated } from "../manifest/future-dated.ts";
import { claimKey, type Work } from "../manifest/keys.ts";
import type { ObjectStore } from "../object-store.ts";

export interface Claim {
  readonly work: Work;
  /** Identifies one run of the work. For daily work, for example, it is the number of days since 1970. */
  readonly period: number;
  /** Rises with each restore of the cluster, so claims from before a restore block nothing. */
  readonly generation: number;
  /** The node that claims the work. */
  readonly by: string;
  /** The age at which an existing claim expires, or a function that computes it from the time of that claim. */
  readonly ttlMs: number | ((claimedAtMs: number) => number);
}

/** The most claims for one period. Once that many have expired, the work waits for the next period. */
const ATTEMPTS_MAX = 20;

/** Tries to claim the work, and returns true if this node should do it. */
export async function claimPeriod(objects: ObjectStore, cluster: string, claim: Claim): Promise<boolean> {
  const bytes = canonicalBytes({ fmt: 1, by: claim.by });
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const key = claimKey(cluster, claim, attempt);
    if ((await objects.putIfAbsent(key, bytes)) === "created") return true;
    const existingClaim = await objects.head(key);
    if (existingClaim === undefined) return false; // The claim was pruned meanwhile, so the period is long over.
    const nowMs = await objects.now();
    const ttlMs = typeof claim.ttlMs === "number" ? claim.ttlMs : claim.ttlMs(existingClaim.modifiedAtMs);
    // A claim dated in the future counts as expired. Otherwise, setting the clock back by a day would block the work
    // for a day.
    if (nowMs - existingClaim.modifiedAtMs <= ttlMs && !isFutureDated(existingClaim.modifiedAtMs, nowMs)) return false;
  }
  return false;
}
