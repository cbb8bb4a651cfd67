/**
 * Detects that an operator has restored this agent's cluster. A restore starts a new numbered generation, and writes a
 * record of that generation to the object store. The watch believes only the store, so an API client cannot make an
 * agent discard its data.
 *
 * The watch polls periodically. A cheap poll just requests the next generation's record. A full check (`check`) lists
 * the store, and can also be run on request.
 */
import {
  foreignStoreError,
  currentGenerationIfNewer,
  type CurrentGeneration,
  generationKey,
  type ObjectStore,
  type OwnershipVerdict,
} from "@patina/checkpoint";
import type { Answer, Api } from "@patina/contract";
import { FirstStoreRead } from "./first-store-read.ts";

export interface GenerationWatchOptions {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  /** Why the agent could not read the store at startup, or undefined if it could. */
  readonly whyUnread: string | undefined;
  /** The number of other members that answer. */
  readonly others: () => number;
  /** Checks whether the store belongs to this fleet. */
  readonly checkOwnership: () => Promise<OwnershipVerdict>;
  /** Called by each check that finds a later generation than the agent's. */
  readonly onRestore: (current: CurrentGeneration) => void;
  /** Called when a background check fails. */
  readonly onFailed: (error: unknown) => void;
}

const TICK_MS = 30_000;
/**
 * One poll in this many is a full check. A full check costs twelve times as much as a cheap poll. In return, it also
 * finds a generation whose record is lost, or whose number is not the next (`patina region readmit` skips numbers).
 */
const LISTING_EVERY = 40;
/** The most polls per tick in the whole cluster, which is about one a second. In larger clusters, agents skip ticks. */
const CHECKS_PER_TICK_MAX = 30;

/** Stands in for a generation's record (`operatorRestore`) that is missing or damaged. */
const MISSING_RECORD = { by: "an unknown operator", reason: "the record of the reason is missing from the store" };

/** A restore's generation, operator, reason and time, or null if no restore is pending. */
type PendingRestore = Answer<Api["getPendingRestore"]>["pending"];

export class GenerationWatch {
  readonly #options: GenerationWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #ticks = 0;
  #isClosed = false;
  /** Retries `check` until it succeeds, if the agent could not read the store at startup. */
  readonly #firstRead: FirstStoreRead;
  #pendingRequest: Promise<PendingRestore> | undefined;

  constructor(options: GenerationWatchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#onTick(), TICK_MS);
    this.#firstRead = new FirstStoreRead(options.whyUnread, async () => this.check());
  }

  /** The message for `patina status` while the store has never been read, and otherwise undefined. */
  get fault(): string | undefined {
    return this.#firstRead.fault;
  }

  /**
   * Lists the store, returns its newest generation, and begins the switch if that is newer than the agent's. Throws
   * store errors, and `store-foreign` for another fleet's store.
   */
  async check(): Promise<number> {
    const { objects, cluster, checkOwnership, onRestore } = this.#options;
    const [ownership, newer] = await Promise.allSettled([
      checkOwnership(),
      currentGenerationIfNewer(objects, cluster.name, cluster.generation),
    ]);
    if (ownership.status === "rejected") throw ownership.reason;
    if (ownership.value === "foreign") throw foreignStoreError(objects, cluster.name);
    if (newer.status === "rejected") throw newer.reason;
    this.#firstRead.markDone();
    if (newer.value !== undefined && !this.#isClosed) onRestore(newer.value);
    return newer.value?.generation ?? cluster.generation;
  }

  /**
   * Returns the restore that this agent has yet to apply, if any, for `patina status`. Concurrent callers share one
   * store request, and get its errors.
   */
  async pending(): Promise<PendingRestore> {
    if (this.#pendingRequest !== undefined) return this.#pendingRequest;
    this.#pendingRequest = this.#askPending().finally(() => (this.#pendingRequest = undefined));
    return this.#pendingRequest;
  }

  async #askPending(): Promise<PendingRestore> {
    const { objects, cluster, checkOwnership } = this.#options;
    const newerGeneration = await currentGenerationIfNewer(objects, cluster.name, cluster.generation);
    if (newerGeneration === undefined || (await checkOwnership()) === "foreign") return null;
    const { by, reason } = newerGeneration.operatorRestore ?? MISSING_RECORD;
    const at =
      newerGeneration.operatorRestore === undefined
        ? null
        : new Date(newerGeneration.operatorRestore.atMs).toISOString();
    return { generation: newerGeneration.generation, by, reason, at };
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#firstRead.close();
  }

  async #onTick(): Promise<void> {
    if (!this.#firstRead.isDone) return; // `#firstRead` is still retrying, so no poll is needed.
    const { objects, cluster } = this.#options;
    const tick = this.#ticks++;
    const others = this.#options.others();
    const ticksPerPoll = Math.max(1, Math.ceil(others / CHECKS_PER_TICK_MAX));
    if (tick % ticksPerPoll !== 0) return; // With 90 other members, this agent polls at every third tick.
    const pollNumber = tick / ticksPerPoll;
    try {
      // If no other member responds, they may all be in a newer generation already, so every poll is a full check.
      const isFullCheckDue = pollNumber % LISTING_EVERY === 0 || others === 0;
      const nextRecordKey = generationKey(cluster.name, cluster.generation + 1);
      if (isFullCheckDue || (await objects.get(nextRecordKey)) !== undefined) await this.check();
    } catch (thrown) {
      this.#options.onFailed(thrown);
    }
  }
}
