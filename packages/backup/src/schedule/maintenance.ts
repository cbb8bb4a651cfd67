/**
 * Schedules the backup's two maintenance jobs. One member does each job per period, after claiming it in the object
 * store.
 *
 * - Pruning deletes expired checkpoints once a day.
 * - A test restore ("drill") restores the newest checkpoint, and with it the base (full checkpoint) on which that
 *   checkpoint builds. The newest base must pass one drill a day, and is tried every hour until it does. A member does
 *   not test a base that it took itself, unless it is alone. If a drill fails, `upkeep.ts` repairs the backup.
 */
import { partsOfId, prune, type PruneReport, type Proof, type RetentionName } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import type { StoreClock } from "../store-clock.ts";
import { announcedIn } from "./announced.ts";
import { type Job, type JobClaimsOptions, JobClaims } from "./job-claims.ts";

export interface MaintenanceOptions extends JobClaimsOptions {
  /** Returns the members' announcements of their newest checkpoints, and of the last passed drill (`verified`). */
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

export class CheckpointMaintenance {
  readonly #options: MaintenanceOptions;
  readonly #claims: JobClaims;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
    this.#claims = new JobClaims(options);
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

  async #drill(base: string, job: Job): Promise<void> {
    const { drill, self, others, notes, cluster } = this.#options;
    if (this.#claims.isSettled(job)) return; // This member has nothing more to do for the job in this period.
    const isOwnBase = (await this.#readTakerOrGiveUp(base, job)) === self;
    if (isOwnBase && others().length > 0) return;
    if (!(await this.#claims.tryClaim(job))) return;
    // Prefer the announced id, because resolving `latest` has to list all checkpoints.
    await drill(announcedIn(notes(), cluster.generation, job.nowMs).newest ?? "latest");
  }

  /**
   * Returns the node that took the base. If the base is unreadable, it gives up this period's job before it throws, so
   * that the error is reported once per period instead of at every tick.
   */
  async #readTakerOrGiveUp(base: string, job: Job): Promise<string> {
    try {
      return await this.#options.takerOf(base);
    } catch (thrown) {
      this.#claims.giveUp(job);
      throw thrown;
    }
  }

  async #prune(policy: RetentionName, job: Job): Promise<void> {
    const { objects, cluster, self, notes, onPruned } = this.#options;
    if (!(await this.#claims.tryClaim(job))) return;
    const announcedIds = notes().map(({ manifest }) => manifest);
    onPruned(
      await prune({
        objects,
        cluster: cluster.name,
        policy,
        noted: announcedIds, // Reveals whether checkpoints are missing from the store's listing.
        by: self.slice(0, 8), // Tells simultaneous runs apart.
        isDryRun: false,
        force: false,
      }),
    );
  }
}

/** The newest base, unless it has already passed a drill today. */
export function baseToDrill(notes: readonly CheckpointNote[], nowMs: number): string | undefined {
  // An announcement's `level` says what it announces, and its `manifest` is the checkpoint's id.
  const baseId = notes.find(({ level }) => level === "base")?.manifest;
  const isValidId = baseId !== undefined && partsOfId(baseId) !== undefined;
  if (!isValidId) return undefined;
  const lastPassedDrill = notes.find(({ level }) => level === "verified");
  if (lastPassedDrill === undefined) return baseId;
  const passedToday = Math.floor(lastPassedDrill.atMs / DAY_MS) === Math.floor(nowMs / DAY_MS);
  return passedToday && lastPassedDrill.manifest === baseId ? undefined : baseId;
}
