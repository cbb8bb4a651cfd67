/**
 * Schedules the backup's two daily jobs: a test restore ("drill") of the newest base (full checkpoint), and the pruning
 * of expired checkpoints. One member does each job per period, after claiming it in the object store. A member does not
 * test a base that it took itself, unless it is alone. If a test restore fails, `upkeep.ts` repairs the backup.
 */
import {
  claimPeriod,
  type ObjectStore,
  partsOfId,
  prune,
  type PruneReport,
  type Proof,
  type RetentionName,
  turnOf,
  type Work,
} from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import type { StoreClock } from "../store-clock.js";
import { announcedIn } from "./announced.js";

export interface MaintenanceOptions {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** Returns the members' announcements of their newest checkpoints. */
  readonly notes: () => readonly CheckpointNote[];
  /** The retention policy, or undefined to delete nothing. */
  readonly retention: RetentionName | undefined;
  readonly drill: (id: string) => Promise<Proof>;
  /** The node that took a checkpoint, from its manifest. */
  readonly takerOf: (id: string) => Promise<string>;
  readonly onPruned: (report: PruneReport) => void;
  /** Called when a job fails. The job is retried in the next period. */
  readonly onFailed: (work: "drill" | "prune", error: unknown) => void;
}

const DAY_MS = 86_400_000;
/** A new base is verified within an hour, and a failed drill is retried an hour later. */
const DRILL_EVERY_MS = 3_600_000;
/** A claim expires after this time, which is longer than a test restore or pruning takes. */
const CLAIM_TTL_MS = 60 * 60_000;
/** The pause before a claim is retried after its request has failed. */
const HOLD_OFF_MS = 15 * 60_000;

interface Turn {
  readonly work: Work;
  readonly period: number;
  /** The object store's time. */
  readonly nowMs: number;
}

export class CheckpointMaintenance {
  readonly #options: MaintenanceOptions;
  /** For each job, the last period that is known to be claimed, so that the store is not asked again. */
  readonly #settled = new Map<Work, number>();
  /** When to retry a claim whose request failed. Giving up on the period would let a short outage cost a whole day. */
  readonly #heldOffUntilMs = new Map<Work, number>();

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  /** Does the work that is due and this member's turn. Never throws. */
  async doWhatIsDue(clock: StoreClock): Promise<void> {
    await this.#attempt("drill", async () => {
      const nowMs = await clock.nowMs();
      const base = baseToDrill(this.#options.notes(), nowMs);
      const period = Math.floor(nowMs / DRILL_EVERY_MS);
      if (base !== undefined) await this.#drill(base, { work: "drill", period, nowMs });
    });
    await this.#attempt("prune", async () => {
      const { retention } = this.#options;
      const nowMs = await clock.nowMs();
      const period = Math.floor(nowMs / DAY_MS);
      if (retention !== undefined) await this.#prune(retention, { work: "prune", period, nowMs });
    });
  }

  async #attempt(work: "drill" | "prune", perform: () => Promise<unknown>): Promise<void> {
    try {
      await perform();
    } catch (thrown) {
      this.#options.onFailed(work, thrown);
    }
  }

  async #drill(base: string, turn: Turn): Promise<void> {
    const { drill, self, others, notes, cluster } = this.#options;
    if (this.#settled.get("drill") === turn.period) return;
    const isOwnBase = (await this.#takerOf(base, turn.period)) === self;
    if ((isOwnBase && others().length > 0) || !(await this.#tryClaim(turn))) return;
    // Prefer the announced id, because resolving `latest` has to list all checkpoints.
    await drill(announcedIn(notes(), cluster.generation, turn.nowMs).newest ?? "latest");
  }

  /** Reports an unreadable base once per period instead of at every tick. */
  async #takerOf(base: string, period: number): Promise<string> {
    try {
      return await this.#options.takerOf(base);
    } catch (thrown) {
      this.#settled.set("drill", period);
      throw thrown;
    }
  }

  async #prune(policy: RetentionName, turn: Turn): Promise<void> {
    const { objects, cluster, self, notes, onPruned } = this.#options;
    if (!(await this.#tryClaim(turn))) return;
    const announcedIds = notes().map(({ manifest }) => manifest);
    onPruned(
      await prune({
        objects,
        cluster: cluster.name,
        policy,
        noted: announcedIds,
        by: self.slice(0, 8),
        isDryRun: false,
        force: false,
      }),
    );
  }

  async #tryClaim({ work, period, nowMs }: Turn): Promise<boolean> {
    const { objects, cluster, self, others } = this.#options;
    if (this.#settled.get(work) === period) return false;
    // Only the first two members in the order try to claim the job. The second covers for the first.
    if (turnOf(self, [self, ...others()], cluster.name, { work, period }) > 1) return false;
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
}

/** The newest base, unless it was already verified today. */
export function baseToDrill(notes: readonly CheckpointNote[], nowMs: number): string | undefined {
  const base = notes.find(({ level }) => level === "base")?.manifest;
  const verified = notes.find(({ level }) => level === "verified");
  if (base === undefined || partsOfId(base) === undefined) return undefined;
  const isToday = verified !== undefined && Math.floor(verified.atMs / DAY_MS) === Math.floor(nowMs / DAY_MS);
  return verified?.manifest === base && isToday ? undefined : base;
}
