/** Closes resources in the opposite order of opening. A failure does not keep the others open. */
export class Closing {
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

  /** For a start that failed: throws the original error, not errors of closing. */
  async closeAfter(reason: unknown): Promise<never> {
    await this.closeAll().catch(() => undefined);
    throw reason;
  }
}
