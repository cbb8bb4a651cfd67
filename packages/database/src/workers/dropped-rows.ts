/**
 * Deletes ("drops") the rows of a host that the region has removed automatically, and lets the host rewrite them if it
 * turns out to be alive.
 *
 * The transaction that drops the rows also writes a drop record, with a hash of each row's key. This record outlives
 * the tombstones. A returning host saves a copy (a `KeptRow`) of each of its rows as the deletion arrives.
 * `RewritePolicy` then decides about each copy. For example, a row that a drop record lists is rewritten, whereas a
 * row that a user has deleted stays deleted.
 */
import type { RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.js";
import { ORDER_RECORDS } from "../records/cluster-records.js";
import { forgetKept, type KeptRow, keptRows } from "../rows/kept-rows.js";
import { encodeKey } from "../rows/row-codec.js";
import { readMeta } from "../tables/layout.js";
import { ORDERS } from "../tables/orders.js";
import type { Workers } from "../tables/workers.js";
import { RewritePolicy } from "./rewrite-policy.js";
import { dropRecordsSince, hashKey } from "./row-drop-records.js";
import { saveFormerRows } from "./save-former-rows.js";
import { deletionOf, type WorkerRow, type WorkerRows } from "./worker-rows.js";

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
  /**
   * The cursor of `nextRewrites`. It moves past rows that cannot be decided yet, so that they do not block the rest.
   */
  #afterId = BEFORE_FIRST_ID;

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#policy = new RewritePolicy(context, workerRows, names);
    this.#workerNames = names;
  }

  /**
   * Returns the writes of one transaction that drops these rows of a worker. Commit it before the next call, because
   * the record's key is made unique by the number of this database's latest transaction.
   */
  dropping(worker: string, rows: readonly WorkerRow[]): RowWrite[] {
    if (rows.length === 0) return [];
    const { self, origins } = this.#context;
    const latestTransaction = origins.holding(self).head;
    const recordKey = DROP.key.of(`${self}:${latestTransaction}`);
    // Several hosts may have used the worker's name. A row's claimants are those to which the row may belong.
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
   * Examines the next batch of this worker's rows that other members have removed. Returns the writes that bring back
   * rows which were removed wrongly, and discards the saved copies of rows which were removed rightly. `hasMore` is
   * false after the last batch. Throws `store-busy` or `store-failed`.
   */
  nextRewrites(rowsMax: number): { readonly rewrites: RowRewrite[]; readonly hasMore: boolean } {
    const { plain, guard } = this.#context;
    const savedRows = guard.read(() => keptRows(plain, this.#afterId, rowsMax));
    const lastRowOfFullBatch = savedRows[rowsMax - 1];
    // A shorter batch was the last, so the cursor returns to the start.
    this.#afterId = lastRowOfFullBatch?.id ?? BEFORE_FIRST_ID;
    if (savedRows.length === 0) return { rewrites: [], hasMore: false };
    const oldestRow = savedRows.reduce((oldest, row) => (row.hlc < oldest.hlc ? row : oldest));
    const records = dropRecordsSince(plain, oldestRow.hlc);
    const rewrites: RowRewrite[] = [];
    const rightlyRemoved: KeptRow[] = [];
    for (const kept of savedRows) {
      const decision = this.#policy.decide(kept, records);
      if (decision === "forget") rightlyRemoved.push(kept);
      else if (decision !== "wait") rewrites.push({ kept, write: decision });
    }
    this.forget(rightlyRemoved);
    return { rewrites, hasMore: this.#afterId !== BEFORE_FIRST_ID };
  }

  /**
   * Saves this host's dropped rows from `former`, the database that a restore replaces. The checkpoint may contain a
   * drop that the host never applied, in which case the host has not saved the rows yet.
   */
  keepFrom(former: Database): void {
    const node = readMeta(former, "node") ?? "";
    const worker = this.#workerNames.all().get(node) ?? "";
    saveFormerRows(former, this.#context, worker);
  }

  /** Discards the saved copies of these rows. Throws `store-busy` or `store-failed`. */
  forget(rows: readonly KeptRow[]): void {
    const { guard, engine } = this.#context;
    if (rows.length > 0)
      guard.write(() => engine.transactions.run("NORMAL", (db) => rows.forEach((row) => forgetKept(db, row))));
  }
}
