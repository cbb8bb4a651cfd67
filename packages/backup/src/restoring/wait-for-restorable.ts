/**
 * Keeps a starting agent waiting while its cluster's newest checkpoint is damaged, because starting from an older
 * checkpoint would silently lose writes. The wait ends when a seed with data is running, when the store is repaired, or
 * when an operator accepts the loss by running a restore.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import {
  highestGenerationInUse,
  highestRecordedGeneration,
  isDamage,
  type ObjectStore,
  WAITING_PERIOD_MS,
  writeWaitingReason,
} from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import { prepareDataDir } from "./prepare-data-dir.ts";
import { isAnyRunning } from "./restore-generation.ts";
import type { StartOptions } from "./start-options.ts";

/** The first wait between restore attempts. The wait doubles, because each attempt may download the whole region. */
const FIRST_RETRY_AFTER_MS = 1000;
const TRY_AFTER_MS_MAX = 10 * 60_000;
/** While it waits, the agent polls at least this often for a reason to retry early. A poll costs a few requests. */
const POLL_AFTER_MS = 10_000;

/** Like `prepareDataDir`, but retries while the backup is damaged. */
export async function prepareOrWait(
  start: StartOptions,
  pause: (ms: number) => Promise<unknown> = delay,
): Promise<number> {
  const { objects } = start;
  if (objects === undefined) return prepareDataDir(start);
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

/** A retry must not time out and use the local data, which the first attempt has shown to be unusable. */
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
        await this.#report.writeIfDue();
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
    const generation = await highestRecordedGeneration(this.#objects, cluster);
    const isSeedRunning = await isAnyRunning(seeds);
    this.#lastPoll = { generation, isSeedRunning };
    if (before === undefined) return false;
    return generation !== before.generation || isSeedRunning !== before.isSeedRunning;
  }
}

/**
 * Writes to the store, once a minute, why the agent cannot restore. The agent has no open port yet, so this is how the
 * members learn of the damage.
 */
class WaitingReport {
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  /** The last minute in which this agent tried to write its report. */
  #reportedPeriod: number | undefined;
  /**
   * The last failed restore. `triedAtMs` is when the attempt began, so that members can ignore a failure from before
   * their repair. That time is by the store's clock, so it is filled in when `writeIfDue` next reads the clock.
   */
  #failure: { readonly reason: string; readonly tookMs: number; triedAtMs?: number } = { reason: "", tookMs: 0 };

  constructor(objects: ObjectStore, cluster: string) {
    this.#objects = objects;
    this.#cluster = cluster;
  }

  onRestoreFailed(reason: string, tookMs: number): void {
    this.#failure = { reason, tookMs };
  }

  /** Throws store errors. */
  async writeIfDue(): Promise<void> {
    const nowMs = Math.floor(await this.#objects.now());
    this.#failure.triedAtMs ??= Math.max(0, Math.floor(nowMs - this.#failure.tookMs));
    const { triedAtMs, reason } = this.#failure;
    const period = Math.floor(nowMs / WAITING_PERIOD_MS);
    if (period === this.#reportedPeriod) return;
    this.#reportedPeriod = period;
    const generation = Math.max(1, await highestGenerationInUse(this.#objects, this.#cluster));
    await writeWaitingReason(this.#objects, this.#cluster, { generation, triedAtMs, reason }, nowMs);
  }
}
