/**
 * Periodically checks that a new process could still open the object store, and renews the records of the store's
 * encryption key. A running agent has that key cached, so its ordinary writes would not reveal most problems, such as a
 * retired key file or a store that has moved.
 */
import { asAppError } from "@patina/base";
import { type CheckpointStore, isDamage, isWrongStore } from "@patina/checkpoint";
import { everySecondsWithoutOverlap, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/** The whole cluster checks about once in this time, so a large cluster sends no more requests than a small one. */
const CLUSTER_CHECKS_EVERY_MS = 5 * 60_000;
const PAUSE_MAX_MS = 6 * 3_600_000;
/** The pause after a check has found a wrong or damaged store, and after `checkSoon`. */
const RECHECK_PAUSE_MS = 5000;
/** The pause after a check that could not finish, as in an outage, which is reported elsewhere. */
const FAILED_PAUSE_MS = 60_000;
const NOT_SHORTENED = Infinity;

export class StoreWatch {
  readonly #objects: Pick<CheckpointStore, "keepKey">;
  readonly #log: Logger;
  #stop: Stop | undefined;
  #checkedAtMs = -Infinity;
  /** Shortens the pause before the next check only. */
  #shortPauseMs = NOT_SHORTENED;
  #fault: string | undefined;
  #latestCheckNumber = 0;

  constructor(objects: Pick<CheckpointStore, "keepKey">, log: Logger) {
    this.#objects = objects;
    this.#log = log;
  }

  /** `members` returns the number of running agents in the cluster. */
  start(members: () => number): void {
    this.#stop = everySecondsWithoutOverlap(1, async () => {
      const pauseMs = Math.min(this.#shortPauseMs, PAUSE_MAX_MS, CLUSTER_CHECKS_EVERY_MS * members());
      // With `Math.abs`, the checks continue even if the clock is set far back.
      if (Math.abs(systemNow().wallMs - this.#checkedAtMs) >= pauseMs) await this.check();
    });
  }

  /** Brings the next check forward. */
  checkSoon(): void {
    this.#shortPauseMs = RECHECK_PAUSE_MS;
  }

  /** The message for `patina status`, or undefined if all is well. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /** Checks the store now. Never throws. */
  async check(): Promise<void> {
    this.#checkedAtMs = systemNow().wallMs;
    this.#shortPauseMs = NOT_SHORTENED;
    const checkNumber = ++this.#latestCheckNumber;
    try {
      // `keepKey` does both jobs: it throws if the store can no longer be opened, and renews the key's records.
      const { written, damaged, isRepair } = (await this.#objects.keepKey()) ?? {};
      // A slow success must not clear the problem that a newer check has found.
      if (checkNumber === this.#latestCheckNumber) this.#fault = undefined;
      if (isRepair === true)
        this.#log.warn({ written, damaged }, "the store had too few intact records of its key, and has got new ones");
    } catch (thrown) {
      // A newer check has started, perhaps of another store, so this result is obsolete.
      if (checkNumber !== this.#latestCheckNumber) return;
      const { message, hint = "" } = asAppError(thrown);
      const isFault = isWrongStore(thrown) || isDamage(thrown);
      if (isFault) this.#fault = `this agent cannot reopen the checkpoint store: ${message}. ${hint}`;
      else this.#log.warn({ err: thrown }, "cannot check or renew the records of the store's key");
      this.#shortPauseMs = isFault ? RECHECK_PAUSE_MS : FAILED_PAUSE_MS;
    }
  }

  close(): void {
    this.#stop?.();
  }
}
