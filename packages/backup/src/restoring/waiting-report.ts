/**
 * Writes to the object store why a starting agent cannot restore its cluster's newest checkpoint. The agent has no open
 * port yet, so this is how members learn of the damage. The report is renewed once a minute while the agent waits.
 */
import { highestGenerationInUse, writeWaitingReason, type ObjectStore, WAITING_PERIOD_MS } from "@patina/checkpoint";

export class WaitingReport {
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  /** The last minute in which this agent tried to write its report. */
  #reportedPeriod: number | undefined;
  /**
   * The last failed restore. `triedAtMs` is when the attempt began, so that members can ignore a failure from before
   * their repair. That time is by the store's clock, so it is filled in when `writeIfDue` next reads the clock.
   */
  #failure: { readonly reason: string; readonly tookMs: number; triedAtMs?: number } = { reason: "", tookMs: 0 };

  constructor(objects: ObjectStore, cluster: string) {
    this.#objects = objects;
    this.#cluster = cluster;
  }

  onRestoreFailed(reason: string, tookMs: number): void {
    this.#failure = { reason, tookMs };
  }

  /** Throws store errors. */
  async writeIfDue(): Promise<void> {
    const nowMs = Math.floor(await this.#objects.now());
    this.#failure.triedAtMs ??= Math.max(0, Math.floor(nowMs - this.#failure.tookMs));
    const { triedAtMs, reason } = this.#failure;
    const period = Math.floor(nowMs / WAITING_PERIOD_MS);
    if (period === this.#reportedPeriod) return;
    this.#reportedPeriod = period;
    // A cluster's generation starts at 1, and rises with each restore by an operator.
    const generation = Math.max(1, await highestGenerationInUse(this.#objects, this.#cluster));
    await writeWaitingReason(this.#objects, this.#cluster, { generation, triedAtMs, reason }, nowMs);
  }
}
