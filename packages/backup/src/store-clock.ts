/**
 * Estimates the object store's clock. Checkpoint periods and ages follow that clock, so that all members agree on them
 * even if their own clocks differ. To save requests, this class measures the offset from the local clock about once an
 * hour.
 */
import type { ObjectStore } from "@patina/checkpoint";

/** How long a measured offset is used. */
const KNOWN_FOR_MS = 3_600_000;
/**
 * `nowMs` is normally called every second. A longer gap than this, or a step backwards, suggests that the local clock
 * has jumped.
 */
const STEP_MS_MAX = 15_000;

export class StoreClock {
  readonly #objects: Pick<ObjectStore, "now">;
  readonly #wallMs: () => number;
  /** The local time of the last measurement, and how far the store's clock was ahead of the local clock then. */
  #measured: { readonly atMs: number; readonly aheadMs: number } | undefined;
  /** The local time of the last successful call of `nowMs`. */
  #readAtMs = 0;
  #isInvalidated = false;

  constructor(objects: Pick<ObjectStore, "now">, wallMs: () => number) {
    this.#objects = objects;
    this.#wallMs = wallMs;
  }

  /** Returns the store's time, and measures the offset first if it may be out of date. Store errors are thrown. */
  async nowMs(): Promise<number> {
    const wallMs = this.#wallMs();
    if (this.#needsMeasuring(wallMs)) {
      const storeMs = await this.#objects.now();
      this.#measured = { atMs: this.#wallMs(), aheadMs: storeMs - this.#wallMs() };
      this.#isInvalidated = false;
    }
    this.#readAtMs = wallMs;
    return this.estimateMs();
  }

  #needsMeasuring(wallMs: number): boolean {
    if (this.#measured === undefined || this.#isInvalidated) return true;
    const mayHaveJumped = wallMs < this.#readAtMs || wallMs - this.#readAtMs > STEP_MS_MAX;
    return mayHaveJumped || wallMs - this.#measured.atMs > KNOWN_FOR_MS;
  }

  /** Makes the next `nowMs` ask the store. Call it if the store's own clock may have jumped. */
  invalidate(): void {
    this.#isInvalidated = true;
  }

  /** Returns the estimated time without any request. Until the store has responded once, this is the local time. */
  estimateMs(): number {
    return this.#wallMs() + (this.#measured?.aheadMs ?? 0);
  }
}
