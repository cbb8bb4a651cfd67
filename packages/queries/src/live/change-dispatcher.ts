/**
 * Sends the keys of changed rows from the main thread to the thread that updates live queries (SQL subscriptions), on
 * behalf of `LiveQueriesHost`. Only one batch is in flight, and further keys accumulate until the thread has replied.
 *
 * A batch may contain only part of a transaction, so clients wait for a _mark_, a line which says that their rows are
 * consistent. If no keys are queued when a reply arrives, the thread has applied every commit, and marks are sent. The
 * exception is a query in a _full run_, which is recomputing its whole result. The reply lists those as `running`.
 */
import type { ChangedRow } from "@patina/base";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { ChangedKeys } from "../engine/changed-keys.ts";
import type { LiveQueriesConfig } from "./config.ts";
import type { MarkWaiters } from "./marks.ts";
import type { LiveReply, LiveRequest } from "./protocol.ts";
import type { LiveThread } from "./thread.ts";

export class ChangeDispatcher {
  readonly #config: LiveQueriesConfig;
  readonly #thread: LiveThread;
  readonly #marks: MarkWaiters;
  readonly #nowMs: () => number;
  readonly #queuedKeys: ChangedKeys;
  #hasNewSchema = false;
  /** The number of clients, including those that are still joining. */
  #clientCount = 0;
  /** False while the thread is known to update no query. Changes are then ignored. */
  #threadNeedsChanges = false;
  /** True while a batch is scheduled, or is waiting for the thread's reply. */
  #isBatchPending = false;
  #markTimer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(config: LiveQueriesConfig, thread: LiveThread, marks: MarkWaiters, nowMs: () => number) {
    this.#config = config;
    this.#thread = thread;
    this.#marks = marks;
    this.#nowMs = nowMs;
    this.#queuedKeys = new ChangedKeys(config.keysPendingMax);
  }

  onClientJoining(): void {
    this.#clientCount++;
    this.#threadNeedsChanges = true;
  }

  onClientGone(): void {
    this.#clientCount--;
  }

  onThreadLost(): void {
    this.#threadNeedsChanges = false;
  }

  add(rows: readonly ChangedRow[]): void {
    if (!this.#threadNeedsChanges) return;
    for (const { table, key } of rows) {
      this.#queuedKeys.add(table, key);
      if (table === SCHEMAS_TABLE_NAME) this.#hasNewSchema = true;
    }
    this.dispatchSoon();
  }

  dispatchSoon(): void {
    if (this.#isBatchPending) return;
    this.#isBatchPending = true;
    setImmediate(() => this.#sendBatch()); // All changes of one event-loop iteration go together.
  }

  #sendBatch(): void {
    if (!this.#threadNeedsChanges) {
      this.#queuedKeys.clear();
      this.#isBatchPending = false;
      return;
    }
    const { keysPerRequestMax, threadSilentMs, markWithinMs } = this.#config;
    const request: LiveRequest = {
      kind: "changes",
      hasNewSchema: this.#hasNewSchema,
      overflown: this.#queuedKeys.takeOverflown(), // The tables with too many keys to list.
      changes: this.#queuedKeys.take(keysPerRequestMax),
      // Under constant writes, the queue never empties, and no mark would be sent. A query whose clients have waited
      // for `markWithinMs` therefore gets a full run, which reads one snapshot, and so always ends in a mark.
      overdue: this.#marks.queriesWaitingSince(this.#nowMs() - markWithinMs),
    };
    this.#hasNewSchema = false;
    this.#thread.askWithin(threadSilentMs, request, (reply) => this.#onReply(reply));
  }

  #onReply(reply: LiveReply): void {
    // The batch's keys are lost, so the thread is replaced, and every query has to run in full again.
    if (reply.kind === "failed") this.#thread.fail(reply.failure.message);

    // A client that is still joining may be about to start a query that this reply does not know yet.
    const updatesNoQuery = reply.kind === "applied" && !reply.isAwake;
    if (updatesNoQuery && this.#clientCount === 0) this.#threadNeedsChanges = false;
    if (!this.#queuedKeys.isEmpty) return this.#sendBatch();

    // No keys are left, so every query that is not in a full run has caught up with the last commit.
    this.#isBatchPending = false;
    if (reply.kind === "applied") this.#marks.sendExcept(reply.running);
    this.pollForMarks();
  }

  /**
   * Schedules an empty batch if clients are waiting for a mark. After a full run, a query catches up without telling
   * the main thread, and there may be no further commit whose reply would reveal that.
   */
  pollForMarks(): void {
    if (this.#isClosed || !this.#marks.hasWaiters) return;
    const isBatchComing = this.#isBatchPending || this.#markTimer !== undefined;
    if (isBatchComing) return;
    this.#markTimer = setTimeout(() => {
      this.#markTimer = undefined;
      if (this.#marks.hasWaiters) this.dispatchSoon();
    }, this.#config.markEveryMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#threadNeedsChanges = false;
    clearTimeout(this.#markTimer);
  }
}
