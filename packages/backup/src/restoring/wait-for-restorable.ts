/**
 * Keeps a starting agent waiting while its cluster's newest checkpoint is damaged, because starting from an older one
 * would silently lose writes. The wait ends when a member with data is running, when the store is repaired, or when an
 * operator accepts the loss by running a restore.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import {
  isDamage,
  newestGeneration,
  noteWaiting,
  type ObjectStore,
  recordedGeneration,
  WAITING_PERIOD_MS,
} from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import { isAnyRunning, prepareDataDir, type StartOptions } from "./prepare-data-dir.js";

/** The pause between polls for a change, which doubles from `min` to `max`. A poll costs only a few requests. */
const POLL_AFTER_MS = { min: 1000, max: 10_000 } as const;
/**
 * A restore attempt may download the whole region. While polls show no change, the time between attempts doubles up to
 * this limit.
 */
const TRY_AFTER_MS_MAX = 10 * 60_000;

/** Like `prepareDataDir`, but waits instead of throwing `checkpoint-damaged`. */
export async function prepareOrWait(
  start: StartOptions,
  pause: (ms: number) => Promise<unknown> = delay,
): Promise<number> {
  // Retries have no timeout, because the first attempt has shown that the local data cannot be used.
  const { objects, lookWithinMs: _, ...withoutTimeout } = start;
  if (objects === undefined) return prepareDataDir(start);
  const watch = new ChangeWatch(start, objects);
  for (let tries = 0; ; tries++) {
    const beganMs = systemNow().monotonicMs;
    try {
      return await prepareDataDir(tries === 0 ? start : { ...withoutTimeout, objects });
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown;
      const { code, message: reason, hint = "" } = thrown;
      start.say("this node has no usable data, and waits rather than start with a loss", { code, reason, hint });
      start.onWaiting?.({ code, reason, hint });
      watch.onFailed(reason, systemNow().monotonicMs - beganMs);
      const tryAfterMs = Math.min(POLL_AFTER_MS.min * 2 ** tries, TRY_AFTER_MS_MAX);
      for (let waitedMs = 0; !(await watch.hasChanged()) && waitedMs < tryAfterMs;) {
        const pauseMs = Math.min(tryAfterMs, POLL_AFTER_MS.max);
        await pause(pauseMs);
        waitedMs += pauseMs;
      }
    }
  }
}

/** Polls for a change that makes another restore attempt worthwhile. */
class ChangeWatch {
  readonly #start: StartOptions;
  readonly #objects: ObjectStore;
  /** The generation and whether any seed was running at the last poll, as one text for comparison. */
  #lastObservation: string | undefined;
  /** The last period in which this agent tried to write its note to the store. */
  #notedPeriod: number | undefined;
  /** The last failed attempt. The next poll fills in `triedAtMs`, which is the attempt's start by the store's clock. */
  #failure: { readonly reason: string; readonly tookMs: number; triedAtMs?: number } = { reason: "", tookMs: 0 };

  constructor(start: StartOptions, objects: ObjectStore) {
    this.#start = start;
    this.#objects = objects;
  }

  onFailed(reason: string, tookMs: number): void {
    this.#failure = { reason, tookMs };
  }

  /**
   * Whether the generation has changed, or a seed has started or stopped. Once a minute, it also writes the reason for
   * waiting to the store.
   */
  async hasChanged(): Promise<boolean> {
    const { cluster, seeds = [], say } = this.#start;
    const before = this.#lastObservation;
    try {
      this.#lastObservation = `${await recordedGeneration(this.#objects, cluster)} ${await isAnyRunning(seeds)}`;
      if (before !== undefined && before !== this.#lastObservation) return true;
      const nowMs = Math.floor(await this.#objects.now());
      const triedAtMs = (this.#failure.triedAtMs ??= Math.max(0, Math.floor(nowMs - this.#failure.tookMs)));
      const period = Math.floor(nowMs / WAITING_PERIOD_MS);
      if (period === this.#notedPeriod) return false;
      this.#notedPeriod = period;
      const generation = Math.max(1, await newestGeneration(this.#objects, cluster));
      await noteWaiting(this.#objects, cluster, { generation, triedAtMs, reason: this.#failure.reason }, nowMs);
    } catch (thrown) {
      say("cannot note in the store that this node waits", { reason: messageOf(thrown) });
    }
    return false;
  }
}
