/**
 * Keeps a starting agent waiting while its cluster's newest checkpoint is damaged, because starting from an older
 * checkpoint would silently lose writes. The wait ends when a seed (a peer to join) with data is running, when the
 * store is repaired, or when an operator accepts the loss by running a restore.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { isDamage, type ObjectStore, highestRecordedGeneration } from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import { prepareDataDir } from "./restore-at-start.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";
import { WaitingReport } from "./waiting-report.js";

/** The first wait between restore attempts. The wait doubles, because each attempt may download the whole region. */
const FIRST_RETRY_AFTER_MS = 1000;
const TRY_AFTER_MS_MAX = 10 * 60_000;
/** While it waits, the agent polls at least this often for a reason to retry early. A poll costs a few requests. */
const POLL_AFTER_MS = 10_000;

/**
 * Restores the data directory if necessary, and retries while the backup is damaged. Returns the cluster's generation,
 * a number that increases with each restore by an operator.
 */
export async function prepareOrWait(
  start: StartOptions,
  pause: (ms: number) => Promise<unknown> = delay,
): Promise<number> {
  const { objects } = start;
  if (objects === undefined) return prepareDataDir(start); // Without an object store, there is no backup to wait for.
  const report = new WaitingReport(objects, start.cluster);
  const watch = new ChangeWatch(start, objects, report);
  for (let tries = 0; ; tries++) {
    const beganMs = systemNow().monotonicMs;
    try {
      return await prepareDataDir(tries === 0 ? start : withoutStoreTimeout(start));
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown;
      const { code, message: reason, hint = "" } = thrown;
      start.say("this node has no usable data, and waits rather than start with a loss", { code, reason, hint });
      start.onWaiting?.({ code, reason, hint });
      report.onRestoreFailed(reason, systemNow().monotonicMs - beganMs);
      const retryAfterMs = Math.min(FIRST_RETRY_AFTER_MS * 2 ** tries, TRY_AFTER_MS_MAX);
      await watch.waitForChange(retryAfterMs, pause);
    }
  }
}

/**
 * Returns the options without the timeout `lookWithinMs`, after which an agent gives up on a slow store and starts with
 * its local data. A retry must not time out, because the first attempt has shown that the local data is unusable.
 */
function withoutStoreTimeout(start: StartOptions): StartOptions {
  const { lookWithinMs: _, ...otherOptions } = start;
  return otherOptions;
}

/** Polls for a change that makes another attempt worthwhile: an operator's restore, or a seed that starts or stops. */
class ChangeWatch {
  readonly #start: StartOptions;
  readonly #objects: ObjectStore;
  readonly #report: WaitingReport;
  #lastPoll: { readonly generation: number; readonly isSeedRunning: boolean } | undefined;

  constructor(start: StartOptions, objects: ObjectStore, report: WaitingReport) {
    this.#start = start;
    this.#objects = objects;
    this.#report = report;
  }

  /**
   * Waits for a change, but at most for `timeoutMs`. A poll cannot detect that the store was repaired, so the agent
   * must retry the restore from time to time even without a change.
   */
  async waitForChange(timeoutMs: number, pause: (ms: number) => Promise<unknown>): Promise<void> {
    const pauseMs = Math.min(timeoutMs, POLL_AFTER_MS);
    for (let waitedMs = 0; ; waitedMs += pauseMs) {
      try {
        if (await this.#pollForChange()) return;
        await this.#report.writeIfDue(); // Tells the members, through the store, why this agent is waiting.
      } catch (thrown) {
        this.#start.say("cannot note in the store that this node waits", { reason: messageOf(thrown) });
      }
      if (waitedMs >= timeoutMs) return;
      await pause(pauseMs);
    }
  }

  async #pollForChange(): Promise<boolean> {
    const { cluster, seeds = [] } = this.#start;
    const before = this.#lastPoll;
    const generation = await highestRecordedGeneration(this.#objects, cluster); // An operator's restore raises it.
    const isSeedRunning = await isAnyRunning(seeds);
    this.#lastPoll = { generation, isSeedRunning };
    if (before === undefined) return false;
    return generation !== before.generation || isSeedRunning !== before.isSeedRunning;
  }
}
