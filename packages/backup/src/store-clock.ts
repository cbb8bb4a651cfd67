/** Estimates the object store's time, which decides periods and ages, from an hourly request. */
import type { ObjectStore } from "@patina/checkpoint";

/** How long an estimate is used. */
const KNOWN_FOR_MS = 3_600_000;
/** The clock is read every second. A longer step, or one backwards, may be a jump that the store's clock has not made. */
const STEP_MS_MAX = 15_000;

export class StoreClock {
  readonly #objects: Pick<ObjectStore, "now">;
  readonly #wallMs: () => number;
  #seen: { readonly atMs: number; readonly aheadMs: number } | undefined;
  #readAtMs = 0;
  #isDoubted = false;

  constructor(objects: Pick<ObjectStore, "now">, wallMs: () => number) {
    this.#objects = objects;
    this.#wallMs = wallMs;
  }

  /** Throws as the object store does. */
  async nowMs(): Promise<number> {
    const wallMs = this.#wallMs();
    const mayHaveJumped = wallMs < this.#readAtMs || wallMs - this.#readAtMs > STEP_MS_MAX;
    if (this.#seen === undefined || this.#isDoubted || mayHaveJumped || wallMs - this.#seen.atMs > KNOWN_FOR_MS) {
      const storeMs = await this.#objects.now();
      this.#seen = { atMs: this.#wallMs(), aheadMs: storeMs - this.#wallMs() };
      this.#isDoubted = false;
    }
    this.#readAtMs = wallMs;
    return this.estimateMs();
  }

  /** Lets the next `nowMs` ask the store, whose own clock may have jumped. */
  doubt(): void {
    this.#isDoubted = true;
  }

  /** The local time until the object store has answered once. */
  estimateMs(): number {
    return this.#wallMs() + (this.#seen?.aheadMs ?? 0);
  }
}
