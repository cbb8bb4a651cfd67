/**
 * Periodically checks that a new process could still open the object store. A running agent has cached the store's
 * encryption key, so its ordinary writes would not reveal most problems, such as a retired key file or a store that has
 * moved. Each check also renews the key records, the objects in which the store keeps that key.
 */
import { asAppError } from "@patina/base";
import { type CheckpointStore, isDamage, isWrongStore } from "@patina/checkpoint";
import { everySecondsWithoutOverlap, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/**
 * How often the cluster as a whole checks the store. Each agent multiplies this time by the number of members, so that
 * a large cluster sends no more requests than a small cluster.
 */
const CLUSTER_CHECKS_EVERY_MS = 5 * 60_000;
const PAUSE_MAX_MS = 6 * 3_600_000;
/** The pause after a check has found a wrong or damaged store, and after `checkSoon`. */
const RECHECK_PAUSE_MS = 5000;
/** The pause after a check that could not finish, as in an outage. Outages are reported elsewhere, not as `fault`. */
const FAILED_PAUSE_MS = 60_000;
const NOT_SHORTENED = Infinity;

export class StoreWatch {
  readonly #objects: Pick<CheckpointStore, "maintainKeyRecords">;
  readonly #log: Logger;
  #stop: Stop | undefined;
  #checkedAtMs = -Infinity;
  /** An upper limit on the pause before the next check. Each check resets the limit. */
  #shortPauseMs = NOT_SHORTENED;
  #fault: string | undefined;
  #latestCheckNumber = 0;

  constructor(objects: Pick<CheckpointStore, "maintainKeyRecords">, log: Logger) {
    this.#objects = objects;
    this.#log = log;
  }

  /** Starts the periodic checks. `members` returns the number of running agents in the cluster. */
  start(members: () => number): void {
    this.#stop = everySecondsWithoutOverlap(1, async () => {
      const pauseMs = Math.min(this.#shortPauseMs, PAUSE_MAX_MS, CLUSTER_CHECKS_EVERY_MS * members());
      // If the clock is set far back, the difference is negative. Without `Math.abs`, the checks would then stop.
      if (Math.abs(systemNow().wallMs - this.#checkedAtMs) >= pauseMs) await this.check();
    });
  }

  /** Brings the next check forward. */
  checkSoon(): void {
    this.#shortPauseMs = RECHECK_PAUSE_MS;
  }

  /** The message for `patina status` if the store is damaged, or does not match the fleet or the key. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /** Checks the store now. Never throws. */
  async check(): Promise<void> {
    this.#checkedAtMs = systemNow().wallMs;
    this.#shortPauseMs = NOT_SHORTENED;
    const checkNumber = ++this.#latestCheckNumber;
    try {
      // This call throws if the store can no longer be opened, and otherwise renews the key records.
      const { written, damaged, isRepair } = (await this.#objects.maintainKeyRecords()) ?? {};
      // Checks can overlap. If a newer check has started, this older success must not clear the newer check's fault.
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
