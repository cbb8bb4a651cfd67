/**
 * An agent that has data starts even if it cannot read the object store, and so may have missed an operator's restore.
 * This class retries the read until it succeeds once, and reports the problem meanwhile. It does nothing for an agent
 * that read the store at startup.
 */
import { asAppError } from "@patina/base";

/** Until the store has been read once, the pause between retries doubles from the minimum to the maximum. */
const UNREAD_PAUSE_MIN_MS = 1000;

const UNREAD_PAUSE_MAX_MS = 10_000;

const TEST_THE_STORE = "`patina checkpoint doctor` tests the store";

export class FirstStoreRead {
  readonly #read: () => Promise<unknown>;
  #whyUnread: string | undefined;
  #remedy = TEST_THE_STORE;
  #retryTimer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `whyUnread` is the error at startup, if there was one. `read` must call `markDone` when it succeeds. */
  constructor(whyUnread: string | undefined, read: () => Promise<unknown>) {
    this.#whyUnread = whyUnread;
    this.#read = read;
    this.#retryAfter(UNREAD_PAUSE_MIN_MS);
  }

  get isDone(): boolean {
    return this.#whyUnread === undefined;
  }

  /** The message for `patina status`, until the store has been read. */
  get fault(): string | undefined {
    if (this.#whyUnread === undefined) return undefined;
    return `this agent has not been able to read the checkpoint store since it started, so it can neither take checkpoints nor follow a restore: ${this.#whyUnread}. ${this.#remedy}`;
  }

  markDone(): void {
    this.#whyUnread = undefined;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retryTimer);
  }

  #retryAfter(pauseMs: number): void {
    if (this.isDone || this.#isClosed) return;
    const onFailed = (thrown: unknown): void => {
      const { code, message, hint = TEST_THE_STORE } = asAppError(thrown);
      // `doctor` runs with the operator's permissions, so it may pass although the store denies this agent access.
      this.#remedy = code === "object-store-access-denied" ? hint : TEST_THE_STORE;
      // The store was readable, but belongs to another fleet. That problem is reported separately.
      if (code === "store-foreign") this.markDone();
      else this.#whyUnread = message;
      this.#retryAfter(Math.min(2 * pauseMs, UNREAD_PAUSE_MAX_MS));
    };
    this.#retryTimer = setTimeout(() => void this.#read().catch(onFailed), pauseMs);
  }
}
