/**
 * A stack of clean-up steps. Code that opens several resources adds a step for each, and `closeAll` runs the steps in
 * reverse order. If one step fails, the remaining resources are still closed.
 */
export class CleanupStack {
  readonly #steps: (() => Promise<void> | void)[] = [];

  add(close: () => Promise<void> | void): void {
    this.#steps.push(close);
  }

  /** Closes everything, then throws the first error. */
  async closeAll(): Promise<void> {
    const failures: unknown[] = [];
    for (let close = this.#steps.pop(); close !== undefined; close = this.#steps.pop()) {
      try {
        await close();
      } catch (thrown) {
        failures.push(thrown);
      }
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Cleans up after a failed start. Errors from closing are ignored, so that they do not hide `reason`. */
  async closeAllAndRethrow(reason: unknown): Promise<never> {
    await this.closeAll().catch(() => undefined);
    throw reason;
  }
}
