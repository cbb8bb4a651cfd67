/**
 * The order in which agents are asked for an app's list. An agent orders regions from its own place, so a list returns to the first agent
 * that a program has named. No call waits to find out whether that one is back: a trial beside the call does.
 */

/** The pause before each trial of an agent that has failed. */
export const TRIAL_EVERY_MS = 2000;
/** A trial keeps a finished program running for at most this time. */
export const TRIAL_WITHIN_MS = 5000;

export class Preference {
  readonly named: readonly string[];
  /** When each may be tried again, in the order of their failures. */
  readonly #failed = new Map<string, number>();

  constructor(named: readonly string[]) {
    this.named = named;
  }

  /** As they were named, but those that have failed come last. */
  get urls(): readonly string[] {
    return [...this.named.filter((url) => !this.#failed.has(url)), ...this.#failed.keys()];
  }

  noteFailure(url: string): void {
    this.#failed.delete(url);
    this.#failed.set(url, performance.now() + TRIAL_EVERY_MS);
  }

  noteAnswer(url: string): void {
    this.#failed.delete(url);
  }

  /** True if an agent that was named before this one answers. */
  hasBetter(url: string): boolean {
    return this.before(url).some((better) => !this.#failed.has(better));
  }

  /** Tries the failed agents that were named before this one. Each has one trial at a time, whichever call begins it. */
  async tryBetter(url: string, answers: (url: string) => Promise<boolean>): Promise<void> {
    const due = this.before(url).filter((better) => (this.#failed.get(better) ?? Infinity) <= performance.now());
    const trials = due.map(async (better) => {
      this.#failed.set(better, Infinity);
      if (await answers(better).catch(() => false)) this.noteAnswer(better);
      else if (this.#failed.has(better)) this.#failed.set(better, performance.now() + TRIAL_EVERY_MS);
    });
    await Promise.all(trials);
  }

  /** The agents that were named before this one. */
  before(url: string): readonly string[] {
    return this.named.slice(0, this.named.indexOf(url));
  }
}
