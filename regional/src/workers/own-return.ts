/**
 * While a host is away, for example behind a network partition, its region may remove it and delete its rows. When the
 * host returns, it receives those deletions, and the administrative records (`orders`) about it. It then takes three
 * steps:
 *
 * 1. If the removal was automatic, the host rescues its rows, by writing them again from local copies (`droppedRows`).
 * 2. If an operator has removed the host, the removal stands. The host also deletes the rows that it wrote meanwhile.
 * 3. The host clears the record of its absence, which cancels an automatic removal.
 */
import { asAppError, messageOf } from "@patina/base";
import { PATINA } from "@patina/daemon";
import { absenceOf, removedNodes } from "@patina/endpoints";
import { deletionOf, ORDERS, type RowRewrite } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.js";
import { inTransactions, writeRows } from "./write-rows.js";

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

export class OwnReturn {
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
      if (!this.#isCheckDue) setTimeout(() => this.tick(), GATHER_MS).unref();
      this.#isCheckDue = true;
    });
  }

  /**
   * Starts a check if rows were deleted or the administrative state has changed since the last one. Call it every
   * second.
   */
  tick(): void {
    if (!this.#isCheckDue || this.#isChecking) return;
    this.#isCheckDue = false;
    this.#isChecking = true;
    void this.#reconcile()
      .catch((err: unknown) => {
        this.#isCheckDue = true;
        this.#daemon.log.debug({ err }, "cannot record this worker's return yet");
      })
      .finally(() => (this.#isChecking = false));
  }

  async #reconcile(): Promise<void> {
    const { database, nodeId, log, events } = this.#daemon;
    const { worker } = database.owners.self;
    const writesToClear = (order: `clearing/${string}` | `absence/${string}`) => [
      database.orders.lifting(worker, order, this.#daemon.now().wallMs),
    ];

    await this.#rescueRows();

    // Step 2. The agent that removed this host could not delete the rows that this host wrote during the partition. It
    // has left a `clearing` order, which asks this host to delete them.
    if (database.orders.of(worker)[`clearing/${nodeId}`] !== undefined) {
      // If the operator has undone the removal through an agent of 0.2.0, the order remains, but no row may be deleted.
      const isRemoved = removedNodes(database.orders.of(worker)).includes(nodeId);
      const rows = database.workerRows.of(worker).filter(({ nodes }) => isRemoved && nodes.includes(nodeId));
      for (const batch of inTransactions(rows)) await writeRows(this.#daemon, batch.map(deletionOf));
      await writeRows(this.#daemon, writesToClear(`clearing/${nodeId}`));
      if (rows.length > 0) {
        log.warn({ rows: rows.length }, "deleted this worker's rows, since an operator has removed it");
        await events.done(
          PATINA,
          { action: "delete", subject: `rows of ${worker}` },
          `${rows.length} rows; it was removed`,
        );
      }
    }

    // Step 3. An automatic removal is a flag in the record of the absence, so it ends with that record.
    const absence = absenceOf(database.orders.of(worker), nodeId);
    if (absence === undefined) return;
    await writeRows(this.#daemon, writesToClear(`absence/${nodeId}`));
    if (absence.isRemoved === true)
      await events.done(PATINA, { action: "resume", subject: worker }, "it has returned after its automatic removal");
  }

  async #rescueRows(): Promise<void> {
    const { database, log } = this.#daemon;
    let rescuedCount = 0;
    let failure: string | undefined;
    for (let hasMore = true; hasMore;) {
      const next = database.droppedRows.nextRewrites(RESCUES_AT_ONCE_MAX);
      const failures = await Promise.all(next.rewrites.map(async (rescue) => this.#rescue(rescue)));
      const done = next.rewrites.filter((_, at) => failures[at] === undefined);
      // `kept` identifies the local copy of a deleted row, which is no longer needed.
      database.droppedRows.forget(done.map(({ kept }) => kept));
      rescuedCount += done.length;
      failure ??= failures.find((it) => it !== undefined);
      hasMore = next.hasMore;
    }
    this.failure = failure;
    if (failure !== undefined) this.#isCheckDue = true; // The next tick retries the failed rows.
    if (rescuedCount > 0)
      log.warn({ rows: rescuedCount }, "wrote this worker's rows again, which the region had dropped in its absence");
  }

  /**
   * Rewrites one row, and returns an error message if it has to be retried. `not-owner` is final: a machine that has
   * moved to another region stays there.
   */
  async #rescue({ write }: RowRewrite): Promise<string | undefined> {
    return writeRows(this.#daemon, [write]).then(
      () => undefined,
      (thrown: unknown) => (asAppError(thrown).code === "not-owner" ? undefined : messageOf(thrown)),
    );
  }
}
