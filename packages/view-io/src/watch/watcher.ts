/**
 * One client's position in a watch, which streams the changes of an app. All clients of a watch read from the same
 * history of events, so nothing is queued per client: a watcher only remembers a _token_, the position up to which it
 * has read. A route sends the events with `while (await watcher.ready()) send(watcher.take())`.
 */
import type { AppError } from "@patina/base";
import type { AppWatch, WatchLine } from "@patina/view";

export interface Watcher {
  /**
   * Resolves to true once there are events, or to false when the watch is closed. Rejects if the agent has ended the
   * watch with an error.
   */
  ready(): Promise<boolean>;
  /**
   * Returns the events since the last call. If the history no longer goes back that far, returns a `lagged` event and a
   * snapshot instead. Call it only when the events can be sent.
   */
  take(): readonly WatchLine[];
  /** How far out of date the client's endpoint list may be. Undefined while there are events left to take. */
  ageMs(): number | undefined;
  close(): void;
}

/** Adds the methods with which `Watches` starts, wakes and ends a watcher. */
export class OpenWatcher implements Watcher {
  readonly #history: AppWatch;
  /** Returns the age of the latest list in the history. */
  readonly #latestAgeMs: () => number | undefined;
  readonly #onEnd: () => void;
  /** The position after the events that were taken. */
  #token: string | undefined;
  #isOver = false;
  #error: AppError | undefined;
  #wake: (() => void) | undefined;

  constructor(history: AppWatch, latestAgeMs: () => number | undefined, onEnd: () => void) {
    this.#history = history;
    this.#latestAgeMs = latestAgeMs;
    this.#onEnd = onEnd;
  }

  /** `from` is the token of a resuming client. Throws if the agent has ended the watch while it was opening. */
  begin(from: string | undefined): void {
    if (this.#error !== undefined) throw this.#error;
    this.#token = from;
  }

  async ready(): Promise<boolean> {
    while (this.#token === this.#history.token && !this.#isOver) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    if (this.#error !== undefined) throw this.#error;
    return !this.#isOver;
  }

  take(): readonly WatchLine[] {
    if (this.#isOver) return [];
    const lines = this.#history.since(this.#token);
    this.#token = this.#history.token;
    return lines;
  }

  ageMs(): number | undefined {
    return this.#token === this.#history.token && !this.#isOver ? this.#latestAgeMs() : undefined;
  }

  wake(): void {
    this.#wake?.();
  }

  close(): void {
    this.end(undefined);
  }

  end(error: AppError | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    this.wake();
    this.#onEnd();
  }
}
