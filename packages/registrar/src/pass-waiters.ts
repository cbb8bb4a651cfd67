/**
 * Lets a Consul API request wait for the registrar's next pass, which writes the rows. A client that registers a
 * service then normally finds that service in its next lookup. If passes are slow, one request times out, and later
 * requests do not wait at all until a pass succeeds.
 */

/**
 * A Consul API request is acknowledged after this time even if its row is not written yet. The change is on disk, so a
 * later pass writes it.
 */
const LISTED_WITHIN_MS = 1000;

export class PassWaiters {
  /** For each waiting request, the function that ends its wait. */
  readonly #waiting = new Set<() => void>();
  /** Whether a wait has timed out since the last successful pass. */
  #isStalled = false;

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  async wait(): Promise<void> {
    if (this.#isStalled) return;
    return new Promise((resolve) => {
      const release = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(release);
        resolve();
      };
      const timer = setTimeout(() => {
        this.#isStalled = true;
        release();
      }, LISTED_WITHIN_MS);
      this.#waiting.add(release);
    });
  }

  /**
   * Returns the function to call when the pass is over. It releases only the requests that are waiting now, because the
   * pass may miss a later request's change.
   */
  passStarted(): () => void {
    const waiting = [...this.#waiting];
    return () => {
      for (const release of waiting) release();
    };
  }

  passSucceeded(): void {
    this.#isStalled = false;
  }
}
