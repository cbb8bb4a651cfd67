/**
 * Lets one member of a cluster do a periodic job, such as the day's pruning, without a leader. All members compute the
 * same order for the period. The first two try to create the same record in the object store, called a claim, and the
 * winner does the job.
 */
import { claimPeriod, type ObjectStore, countMembersAhead, type Work } from "@patina/checkpoint";

/** A claim expires after this time, which is longer than a test restore or pruning takes. */
const CLAIM_TTL_MS = 60 * 60_000;

/** The pause before a claim is retried after its request has failed. */
const HOLD_OFF_MS = 15 * 60_000;

export interface Job {
  readonly work: Work;
  readonly period: number;
  /** The object store's time. */
  readonly nowMs: number;
}

export interface JobClaimsOptions {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
}

export class JobClaims {
  readonly #options: JobClaimsOptions;
  /** For each job, the last period that is known to be claimed or given up, so that the store is not asked again. */
  readonly #settled = new Map<Work, number>();
  /** When to retry a claim whose request failed. Giving up on the period would let a short outage cost a whole day. */
  readonly #heldOffUntilMs = new Map<Work, number>();

  constructor(options: JobClaimsOptions) {
    this.#options = options;
  }

  /** Returns whether this member has won the job. Store errors are thrown. */
  async tryClaim({ work, period, nowMs }: Job): Promise<boolean> {
    const { objects, cluster, self, others } = this.#options;
    if (this.#settled.get(work) === period) return false;
    // Only the first two members in the order try to claim the job. The second covers for the first.
    if (countMembersAhead(self, [self, ...others()], cluster.name, { work, period }) > 1) return false;
    if (nowMs < (this.#heldOffUntilMs.get(work) ?? 0)) return false;
    // Set before the request, so that the pause stays in force only if the request throws.
    this.#heldOffUntilMs.set(work, nowMs + HOLD_OFF_MS);
    const isMine = await claimPeriod(objects, cluster.name, {
      work,
      period,
      generation: cluster.generation,
      by: self,
      ttlMs: CLAIM_TTL_MS,
    });
    this.#heldOffUntilMs.delete(work);
    this.#settled.set(work, period);
    return isMine;
  }

  /** Whether the job has been claimed, or given up, for this period. */
  isSettled({ work, period }: Job): boolean {
    return this.#settled.get(work) === period;
  }

  giveUp({ work, period }: Job): void {
    this.#settled.set(work, period);
  }
}
