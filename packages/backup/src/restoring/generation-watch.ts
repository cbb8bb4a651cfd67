/**
 * Detects that an operator has restored or rolled back this agent's cluster, which starts a new generation. The agent
 * then exits, and its next start replaces its data. Only the object store is believed, so an API client cannot make an
 * agent discard its data.
 *
 * The watch checks the store on request and periodically. It checks more often while no other member responds, because
 * that is what an agent sees once its peers are in a newer generation. If the agent started without reaching the store,
 * the watch retries until it succeeds.
 */
import {
  foreignStore,
  generationAfter,
  generationKey,
  type ObjectStore,
  type OwnershipVerdict,
} from "@patina/checkpoint";
import { AppError, asAppError } from "@patina/base";
import type { Answer, Api } from "@patina/contract";
import { writeGenerationOverMarker } from "./generation-over-marker.js";

export interface GenerationWatchOptions {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly nodeDir: string;
  /** Why the agent could not read the store at startup, or undefined if it could. */
  readonly whyUnread: string | undefined;
  /** The number of other members that answer. */
  readonly others: () => number;
  /** Checks whether the store belongs to this fleet. */
  readonly checkOwnership: () => Promise<OwnershipVerdict>;
  /**
   * Called when there is a newer generation. The process must exit, so that its next start restores that generation.
   */
  readonly onSuperseded: (error: AppError) => void;
  /** Called when a background check fails. */
  readonly onFailed: (error: unknown) => void;
}

/** Until the store has been read once, the pause between retries doubles from the minimum to the maximum. */
const UNREAD_PAUSE_MIN_MS = 1000;
const UNREAD_PAUSE_MAX_MS = 10_000;
const TICK_MS = 30_000;
/**
 * While other members respond, a check only requests the next generation's record, and every fortieth check lists the
 * store. A listing costs twelve times as much, but also finds a generation whose record is lost, or for which `region
 * readmit` skipped numbers.
 */
const LISTING_EVERY = 40;
/** With more members than this, each one skips ticks, so that the store gets about one request a second. */
const CHECKS_PER_TICK_MAX = 30;

/** Stands in for a generation's record (`opened`) that is missing or damaged. */
const UNKNOWN = { by: "an unknown operator", reason: "the record of the reason is missing from the store" };

/** A restore's generation, operator, reason and time, or null if no restore is pending. */
type Pending = Answer<Api["getPendingRestore"]>["pending"];

const TEST_THE_STORE = "`patina checkpoint doctor` tests the store";

export class GenerationWatch {
  readonly #options: GenerationWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #ticks = 0;
  /** Why the store has not been read since the agent started. It is undefined once a read has succeeded. */
  #whyUnread: string | undefined;
  #remedy = TEST_THE_STORE;
  #retryTimer: NodeJS.Timeout | undefined;
  #pendingRequest: Promise<Pending> | undefined;
  #isClosed = false;

  constructor(options: GenerationWatchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#onTick(), TICK_MS);
    this.#whyUnread = options.whyUnread;
    this.#retryAfter(UNREAD_PAUSE_MIN_MS);
  }

  /** The message for `patina status` while the store has never been read, and otherwise undefined. */
  get fault(): string | undefined {
    if (this.#whyUnread === undefined) return undefined;
    return `this agent has not been able to read the checkpoint store since it started, so it can neither take checkpoints nor follow a restore: ${this.#whyUnread}. ${this.#remedy}`;
  }

  /**
   * Returns the newest generation in the store, and calls `onSuperseded` if it is newer than the agent's. Throws store
   * errors, and `store-foreign` for another fleet's store.
   */
  async check(): Promise<number> {
    const { objects, cluster, onSuperseded } = this.#options;
    if ((await this.#options.checkOwnership()) === "foreign") throw foreignStore(objects, cluster.name);
    const newerGeneration = await generationAfter(objects, cluster.name, cluster.generation);
    this.#whyUnread = undefined;
    if (newerGeneration === undefined) return cluster.generation;
    const { generation, opened } = newerGeneration;
    const { by, reason } = opened ?? UNKNOWN;
    try {
      writeGenerationOverMarker(this.#options.nodeDir);
    } catch (thrown) {
      this.#options.onFailed(thrown); // A full disk must not keep the agent in a generation that has ended.
    }
    onSuperseded(
      new AppError(
        "generation-over",
        `generation ${cluster.generation} of ${cluster.name} has ended: ${by} opened generation ${generation} (${reason})`,
        {
          hint: "Start the agent again: it restores the checkpoint of that generation, and keeps the old data in another directory.",
        },
      ),
    );
    return generation;
  }

  /**
   * Returns the restore that this agent has yet to apply, if any, for `patina status`. Concurrent callers share one
   * store request, and get its errors.
   */
  async pending(): Promise<Pending> {
    return (this.#pendingRequest ??= this.#askPending().finally(() => (this.#pendingRequest = undefined)));
  }

  async #askPending(): Promise<Pending> {
    const { objects, cluster, checkOwnership } = this.#options;
    const newerGeneration = await generationAfter(objects, cluster.name, cluster.generation);
    if (newerGeneration === undefined || (await checkOwnership()) === "foreign") return null;
    const { by, reason } = newerGeneration.opened ?? UNKNOWN;
    const at = newerGeneration.opened === undefined ? null : new Date(newerGeneration.opened.atMs).toISOString();
    return { generation: newerGeneration.generation, by, reason, at };
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    clearTimeout(this.#retryTimer);
  }

  #retryAfter(pauseMs: number): void {
    if (this.#whyUnread === undefined || this.#isClosed) return;
    const onFailed = (thrown: unknown): void => {
      const { code, message, hint = TEST_THE_STORE } = asAppError(thrown);
      // `doctor` runs with the operator's permissions, so it may pass although the store denies this agent access.
      this.#remedy = code === "object-store-access-denied" ? hint : TEST_THE_STORE;
      // `store-foreign` means that the store was readable. That problem is reported separately.
      this.#whyUnread = code === "store-foreign" ? undefined : message;
      this.#retryAfter(Math.min(2 * pauseMs, UNREAD_PAUSE_MAX_MS));
    };
    this.#retryTimer = setTimeout(() => void this.check().catch(onFailed), pauseMs);
  }

  async #onTick(): Promise<void> {
    // Until the store has been read once, `#retryAfter` makes the checks.
    if (this.#whyUnread !== undefined) return;
    const { objects, cluster } = this.#options;
    const tick = this.#ticks++;
    const others = this.#options.others();
    const ticksPerCheck = Math.max(1, Math.ceil(others / CHECKS_PER_TICK_MAX));
    const checkNumber = tick / ticksPerCheck;
    if (!Number.isInteger(checkNumber)) return;
    try {
      const isListing = checkNumber % LISTING_EVERY === 0 || others === 0;
      const nextRecordKey = generationKey(cluster.name, cluster.generation + 1);
      if (isListing || (await objects.get(nextRecordKey)) !== undefined) await this.check();
    } catch (thrown) {
      this.#options.onFailed(thrown);
    }
  }
}
