/** Looks at the store as a new process would, now and then, and keeps the records of its key. A write alone would not notice most faults. */
import { asAppError } from "@patina/base";
import { type CheckpointStore, isDamage, isWrongStore } from "@patina/checkpoint";
import { everySecondsAlone, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";

/** The members of a cluster together look once in this time, so a large one costs no more requests than a small one. */
const CLUSTER_LOOKS_EVERY_MS = 5 * 60_000;
const PAUSE_MAX_MS = 6 * 3_600_000;
/** While a fault lasts, or after a hint of one. */
const DOUBT_PAUSE_MS = 5000;
/** After another error, such as an outage, which has findings of its own. */
const FAILED_PAUSE_MS = 60_000;

export class StoreWatch {
  readonly #objects: Pick<CheckpointStore, "keepKey">;
  readonly #log: Logger;
  #stop: Stop | undefined;
  #lookedMs = -Infinity;
  #soonMs = Infinity;
  #fault: string | undefined;
  #looks = 0;

  constructor(objects: Pick<CheckpointStore, "keepKey">, log: Logger) {
    this.#objects = objects;
    this.#log = log;
  }

  /** `members`: how many agents of the cluster run. */
  start(members: () => number): void {
    this.#stop = everySecondsAlone(1, async () => {
      const pauseMs = Math.min(this.#soonMs, PAUSE_MAX_MS, CLUSTER_LOOKS_EVERY_MS * members());
      if (Math.abs(systemNow().wallMs - this.#lookedMs) >= pauseMs) await this.look();
    });
  }

  /** Brings the next look forward. */
  doubt(): void {
    this.#soonMs = DOUBT_PAUSE_MS;
  }

  /** The fault in words; undefined without one. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /** Does not throw. */
  async look(): Promise<void> {
    [this.#lookedMs, this.#soonMs] = [systemNow().wallMs, Infinity];
    const look = ++this.#looks;
    try {
      const { written, damaged, isRepair } = (await this.#objects.keepKey()) ?? {};
      this.#fault = undefined;
      if (isRepair === true)
        this.#log.warn({ written, damaged }, "the store had too few intact records of its key, and has got new ones");
    } catch (thrown) {
      if (look !== this.#looks) return; // The agent may have switched stores meanwhile.
      const { message, hint = "" } = asAppError(thrown);
      const isFault = isWrongStore(thrown) || isDamage(thrown);
      if (isFault) this.#fault = `this agent cannot reopen the checkpoint store: ${message}. ${hint}`;
      else this.#log.warn({ err: thrown }, "cannot check or renew the records of the store's key");
      this.#soonMs = isFault ? DOUBT_PAUSE_MS : FAILED_PAUSE_MS;
    }
  }

  close(): void {
    this.#stop?.();
  }
}
