/**
 * Runs on a host that returns after an absence, such as a network partition. In the meantime, the region may have
 * removed the host and deleted its rows. If the removal was automatic, this class reverts it. If an operator made the
 * removal, this class completes it.
 */
import { asAppError, messageOf } from "@patina/base";
import { PATINA } from "@patina/daemon";
import { absenceOf, removedNodes } from "@patina/endpoints";
import { deletionOf, ORDERS, type RowRewrite } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.ts";
import { splitIntoBatches, writeRows } from "./write-rows.ts";

/**
 * How many rows are rewritten concurrently. Each row is a separate write, so that a rejected row does not block the
 * others.
 */
const RESCUES_AT_ONCE_MAX = 200;
/**
 * The delay between a deletion and the check that it triggers. A busy region deletes rows all the time, so the checks
 * are batched.
 */
const GATHER_MS = 20;

export class OwnRemovalHandler {
  readonly #daemon: HostAgent;
  #isCheckDue = true;
  #isChecking = false;
  /** Why the last attempt to rewrite this worker's deleted rows failed, if it did. */
  failure: string | undefined;

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      const mayBeRemoval = event.rows.some(({ table, kind }) => kind === "delete" || table === ORDERS.table);
      if (!mayBeRemoval) return;
      // Only the first of several deletions needs to schedule the check.
      if (!this.#isCheckDue) setTimeout(() => this.tick(), GATHER_MS).unref();
      this.#isCheckDue = true;
    });
  }

  /** Checks for a removal, if rows were deleted or administrative records have changed. Call it every second. */
  tick(): void {
    if (!this.#isCheckDue || this.#isChecking) return;
    this.#isCheckDue = false;
    this.#isChecking = true;
    void this.#revertOrCompleteRemoval()
      .catch((err: unknown) => {
        this.#isCheckDue = true;
        this.#daemon.log.debug({ err }, "cannot record this worker's return yet");
      })
      .finally(() => (this.#isChecking = false));
  }

  async #revertOrCompleteRemoval(): Promise<void> {
    const { database, nodeId, log, events } = this.#daemon;
    const { worker } = database.owners.self;
    const writesToCancel = (order: `clearing/${string}` | `absence/${string}`) => [
      database.orders.buildCancellation(worker, order, this.#daemon.now().wallMs),
    ];

    // Step 1. Bring back the rows that an automatic removal has deleted.
    await this.#rewriteDeletedRows();

    // Step 2. Complete an operator's removal. The region could not delete the rows that this host wrote during the
    // partition, so the removal includes a `clearing` order, which asks this host to delete those rows.
    if (database.orders.of(worker)[`clearing/${nodeId}`] !== undefined) {
      // Delete nothing if the operator has undone the removal. Stored by 0.2.0, which undoes a removal without
      // cancelling the `clearing` order, so the order alone is no proof.
      const isStillRemoved = removedNodes(database.orders.of(worker)).includes(nodeId);
      // Other hosts may have used the same worker name, so select only this host's rows.
      const rows = database.workerRows.of(worker).filter(({ nodes }) => isStillRemoved && nodes.includes(nodeId));
      for (const batch of splitIntoBatches(rows)) await writeRows(this.#daemon, batch.map(deletionOf));
      await writeRows(this.#daemon, writesToCancel(`clearing/${nodeId}`));
      if (rows.length > 0) {
        log.warn({ rows: rows.length }, "deleted this worker's rows, since an operator has removed it");
        await events.recordDone(
          PATINA,
          { action: "delete", subject: `rows of ${worker}` },
          `${rows.length} rows; it was removed`,
        );
      }
    }

    // Step 3. Cancel the `absence` order, which records that this host is away, and whether it was automatically
    // removed.
    const absence = absenceOf(database.orders.of(worker), nodeId);
    if (absence === undefined) return;
    await writeRows(this.#daemon, writesToCancel(`absence/${nodeId}`));
    if (absence.isRemoved === true)
      await events.recordDone(
        PATINA,
        { action: "resume", subject: worker },
        "it has returned after its automatic removal",
      );
  }

  /** Rewrites the rows that an automatic removal has deleted. `droppedRows` has kept a local copy of each row. */
  async #rewriteDeletedRows(): Promise<void> {
    const { database, log } = this.#daemon;
    let rewrittenCount = 0;
    let failure: string | undefined;
    for (let hasMore = true; hasMore;) {
      const next = database.droppedRows.nextRewrites(RESCUES_AT_ONCE_MAX);
      const failures = await Promise.all(next.rewrites.map(async (rewrite) => this.#rewriteRow(rewrite)));
      const done = next.rewrites.filter((_, at) => failures[at] === undefined);
      database.droppedRows.discardCopies(done.map(({ kept }) => kept));
      rewrittenCount += done.length;
      failure ??= failures.find((it) => it !== undefined);
      hasMore = next.hasMore;
    }
    this.failure = failure;
    if (failure !== undefined) this.#isCheckDue = true; // The next tick retries the failed rows.
    if (rewrittenCount > 0)
      log.warn({ rows: rewrittenCount }, "wrote this worker's rows again, which the region had dropped in its absence");
  }

  /**
   * Rewrites one row. Returns an error message if the write has to be retried. The error `not-owner` is not retried,
   * because a machine that has moved to another region must stay in that region.
   */
  async #rewriteRow({ write }: RowRewrite): Promise<string | undefined> {
    return writeRows(this.#daemon, [write]).then(
      () => undefined,
      (thrown: unknown) => (asAppError(thrown).code === "not-owner" ? undefined : messageOf(thrown)),
    );
  }
}
