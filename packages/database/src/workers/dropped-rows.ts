/**
 * Deletes ("drops") the rows of a host that the region has removed automatically, and lets the host rewrite them if it
 * turns out to be alive. For example, iad-2 is cut off for days:
 *
 * 1. Another agent deletes iad-2's rows with `buildDropWrites`. It lists them in a drop record, which outlives the
 *    tombstones.
 * 2. iad-2 reconnects. As each deletion arrives, it saves a copy of the row (a `KeptRow`).
 * 3. iad-2 calls `nextRewrites`. A row that a drop record lists comes back, but one that a user has deleted does not.
 */
import type { RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.ts";
import { ORDER_RECORDS } from "../records/cluster-records.ts";
import { forgetKept, type KeptRow, keptRows } from "../rows/kept-rows.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { readMeta } from "../tables/layout.ts";
import { ORDERS } from "../tables/orders.ts";
import type { Workers } from "../tables/workers.ts";
import { lateDeletionsSince } from "./late-deletions.ts";
import { RewritePolicy } from "./rewrite-policy.ts";
import { dropRecordsSince, hashKey } from "./row-drop-records.ts";
import { saveFormerRows } from "./save-former-rows.ts";
import { deletionOf, type WorkerRow, type WorkerRows } from "./worker-rows.ts";

/** A saved row, and the write that brings it back. */
export interface RowRewrite {
  readonly kept: KeptRow;
  readonly write: RowWrite;
}

const { drop: DROP } = ORDER_RECORDS;
/** Sorts before the id of every saved row. */
const BEFORE_FIRST_ID = "";

export class DroppedRows {
  readonly #context: DatabaseContext;
  readonly #policy: RewritePolicy;
  readonly #workerNames: Workers;
  /** The last saved row that `nextRewrites` examined. The next batch follows it, so undecided rows block no others. */
  #afterId = BEFORE_FIRST_ID;

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#policy = new RewritePolicy(context, workerRows, names);
    this.#workerNames = names;
  }

  /**
   * Step 1, on the agent that deletes the rows. Returns one transaction's writes: a drop record, and the deletions.
   * Commit them before the next call, because only the number of the latest transaction makes the record's key unique.
   */
  buildDropWrites(worker: string, rows: readonly WorkerRow[]): RowWrite[] {
    if (rows.length === 0) return [];
    const { self, origins } = this.#context;
    const latestTransaction = origins.holding(self).head;
    const recordKey = DROP.key.of(`${self}:${latestTransaction}`);
    // Several hosts may have used the worker's name. A row's `claimants` are the hosts to which the row may belong.
    const nodes = [...new Set(rows.flatMap(({ claimants }) => claimants))];
    const detail = DROP.details.encode({
      nodes,
      hashes: rows.map(({ table, keyValues }) => hashKey(table, encodeKey(keyValues))),
    });
    // The record is stored among the orders (administrative state). It is inactive, so that agents do not cache it.
    const dropRecord: RowWrite = { table: ORDERS.table, values: { worker, kind: recordKey, active: 0n, detail } };
    return [dropRecord, ...rows.map(deletionOf)];
  }

  /**
   * Step 3, on the host that has returned. Examines the next batch of saved rows, and returns a write for each row that
   * must come back. `hasMore` is false after the last batch. Throws `store-busy` or `store-failed`.
   */
  nextRewrites(rowsMax: number): { readonly rewrites: RowRewrite[]; readonly hasMore: boolean } {
    const { plain: db, guard } = this.#context;
    const savedRows = guard.read(() => keptRows(db, this.#afterId, rowsMax));
    const lastRowOfFullBatch = savedRows[rowsMax - 1];
    // A shorter batch was the last, so the cursor returns to the start.
    this.#afterId = lastRowOfFullBatch?.id ?? BEFORE_FIRST_ID;
    if (savedRows.length === 0) return { rewrites: [], hasMore: false };
    const oldestRow = savedRows.reduce((oldest, row) => (row.hlc < oldest.hlc ? row : oldest));
    // A row can only have been dropped after it was written, so older records are irrelevant.
    const records = dropRecordsSince(db, oldestRow.hlc);
    const lateDeletions = lateDeletionsSince(db, oldestRow.hlc);
    const rewrites: RowRewrite[] = [];
    const copiesToDiscard: KeptRow[] = [];
    for (const kept of savedRows) {
      // The decision is "forget", "wait" (look again in the next pass), or the write that brings the row back.
      const decision = this.#policy.decide(kept, records, lateDeletions);
      if (decision === "forget") copiesToDiscard.push(kept);
      else if (decision !== "wait") rewrites.push({ kept, write: decision });
    }
    this.discardCopies(copiesToDiscard);
    return { rewrites, hasMore: this.#afterId !== BEFORE_FIRST_ID };
  }

  /**
   * Saves copies of this host's dropped rows from `former`, the database that a restore replaces. If the backup already
   * contains the drop, no deletion ever arrives here, so step 2 above cannot save the copies.
   */
  saveCopiesFrom(former: Database): void {
    const node = readMeta(former, "node") ?? "";
    const worker = this.#workerNames.all().get(node) ?? "";
    saveFormerRows(former, this.#context, worker);
  }

  /** Throws `store-busy` or `store-failed`. */
  discardCopies(rows: readonly KeptRow[]): void {
    const { guard, engine } = this.#context;
    if (rows.length > 0)
      guard.write(() => engine.transactions.run("NORMAL", (db) => rows.forEach((row) => forgetKept(db, row))));
  }
}
