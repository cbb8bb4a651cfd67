/**
 * Deletes ("drops") the rows of a host that the region has removed automatically, and lets the host rewrite them if it
 * turns out to be alive.
 *
 * The transaction that drops the rows also writes a drop record, with a hash of each row's key. This record outlives
 * the tombstones. A returning host saves its own rows as the deletions arrive (`rows/kept-rows.ts`). It then rewrites
 * the rows that a drop record lists, and leaves deleted the rows that a user has deleted.
 */
import { type Hlc, holds, originNode, type RowWrite, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseContext } from "../engine.js";
import { DROP_HASH_CHARS, ORDER_RECORDS } from "../records/cluster-records.js";
import { forgetKept, keep, type KeptRow, keptRows } from "../rows/kept-rows.js";
import { decodeKey, decodeState, encodeKey, encodeState, hashOf, rowId } from "../rows/row-codec.js";
import type { Clock, TableRows } from "../rows/rows.js";
import { quoteName } from "../sql/tokens.js";
import { readMeta } from "../tables/layout.js";
import { ORDERS } from "../tables/orders.js";
import type { Workers } from "../tables/workers.js";
import { deletionOf, type WorkerRow, type WorkerRows, writableOf } from "./worker-rows.js";

interface DropRecord {
  readonly hlc: Hlc;
  /** The node ids of the hosts whose rows were dropped. */
  readonly nodes: readonly string[];
  readonly hashes: ReadonlySet<string>;
}

/** A saved row, and the write that brings it back. */
export interface RowRewrite {
  readonly kept: KeptRow;
  readonly write: RowWrite;
}

const { drop: DROP, removal: REMOVAL, clearing: CLEARING } = ORDER_RECORDS;
const RECORDS = `SELECT _patina_hlc, detail FROM ${ORDERS.rows} WHERE ${DROP.key.sql}`;
/**
 * Returns a row if an operator removed `@node` before the time `@kept`, and the node had not yet cleared its rows when
 * it made a write at the time `@written`.
 */
const REMOVED_BETWEEN = `SELECT 1 FROM ${ORDERS.rows} AS removal JOIN ${ORDERS.rows} AS clearing USING (worker)
  WHERE worker = @worker AND removal.kind = '${REMOVAL.key.of()}' AND removal.active AND instr(removal.detail, @node) AND removal._patina_hlc < @kept
    AND clearing.kind = @clearing AND (clearing.active OR clearing._patina_hlc > @written)`;

export class DroppedRows {
  readonly #context: DatabaseContext;
  readonly #workerRows: WorkerRows;
  readonly #names: Workers;
  /**
   * The cursor of `nextRewrites`. It moves past rows that cannot be decided yet, so that they do not block the rest.
   */
  #afterId = "";

  constructor(context: DatabaseContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#workerRows = workerRows;
    this.#names = names;
  }

  /**
   * Returns the writes of one transaction that drops these rows of a worker. Commit it before the next call, because
   * the record's key is derived from this database's latest version.
   */
  dropping(worker: string, rows: readonly WorkerRow[]): RowWrite[] {
    if (rows.length === 0) return [];
    const { self, origins } = this.#context;
    const kind = DROP.key.of(`${self}:${origins.holding(self).head}`);
    const nodes = [...new Set(rows.flatMap(({ claimants }) => claimants))];
    const detail = DROP.details.encode({
      nodes,
      hashes: rows.map(({ table, keyValues }) => hashKey(table, encodeKey(keyValues))),
    });
    // The record is stored among the orders (administrative state). It is inactive, so that agents do not cache it.
    return [{ table: ORDERS.table, values: { worker, kind, active: 0n, detail } }, ...rows.map(deletionOf)];
  }

  /**
   * Examines the next batch of this worker's rows that other members have removed. Returns the writes that bring back
   * rows which were removed wrongly, and discards the saved copies of rows which were removed rightly. `hasMore` is
   * false after the last batch. Throws `store-busy` or `store-failed`.
   */
  nextRewrites(rowsMax: number): { readonly rewrites: RowRewrite[]; readonly hasMore: boolean } {
    const { plain, guard } = this.#context;
    const savedRows = guard.read(() => keptRows(plain, this.#afterId, rowsMax));
    // A batch that is not full was the last, so the cursor returns to the start.
    this.#afterId = savedRows[rowsMax - 1]?.id ?? "";
    const oldest = savedRows.reduce((least, { hlc }) => (hlc < least ? hlc : least), savedRows[0]?.hlc ?? 0n);
    // A drop can have exactly the same time as the write that it replaces, because ties are broken by origin.
    const records = savedRows.length === 0 ? [] : this.#records("_patina_hlc >= ?", oldest);
    const decisions = savedRows.map((kept) => ({ kept, write: this.#decide(kept, records) }));
    this.forget(decisions.flatMap(({ kept, write }) => (write === "forget" ? kept : [])));
    const rewrites = decisions.flatMap(({ kept, write }) => (typeof write === "string" ? [] : { kept, write }));
    return { rewrites, hasMore: this.#afterId !== "" };
  }

  /**
   * Saves this host's dropped rows from `former`, the database that a restore replaces. The checkpoint may contain a
   * drop that the host never applied, in which case the host has not saved the rows yet.
   */
  keepFrom(former: Database): void {
    const { engine, plain } = this.#context;
    const worker = this.#names.all().get(readMeta(former, "node") ?? "") ?? "";
    const records = this.#records("worker = ?", worker);
    if (records.length === 0) return;
    for (const { table, workerColumn } of engine.rows.values()) {
      const columns = [...table.key, ...table.values.map(({ name }) => name)];
      const formerColumns = former.prepare("SELECT name FROM pragma_table_xinfo(?)").pluck().all(table.rowsTable);
      if (workerColumn === undefined || ![workerColumn, ...table.key].every((it) => formerColumns.includes(it)))
        continue;
      // Columns that the former database lacks are selected as their default values.
      const defaults = new Map(
        plain.prepare("SELECT name, dflt_value FROM pragma_table_xinfo(?)").raw().all(table.rowsTable) as [
          string,
          string | null,
        ][],
      );
      const cells = columns.map((name) =>
        formerColumns.includes(name) ? quoteName(name) : (defaults.get(name) ?? "NULL"),
      );
      const sql = `SELECT _patina_hlc, ${cells.join()} FROM ${quoteName(table.rowsTable)} WHERE ${quoteName(workerColumn)} = ?`;
      const formerRows = former.prepare(sql).raw().safeIntegers(true).all(worker) as [Hlc, ...SqlValue[]][];
      for (const [hlc, ...values] of formerRows) {
        // `splice` takes the key columns out, which leaves only the row's other values.
        const key = encodeKey(values.splice(0, table.key.length));
        const record = records.findLast(({ hashes }) => hashes.has(hashKey(table.name, key)));
        // The restore has reverted the host's writes since the drop, so the saved row is dated before the drop.
        if (record !== undefined)
          keep(plain, {
            table: table.name,
            key,
            epoch: 0, // The epoch is irrelevant, because only a record that names this host brings the row back.
            hlc: hlc < record.hlc ? hlc : record.hlc - 1n,
            origin: null,
            state: encodeState(table, values),
          });
      }
    }
  }

  /** Discards the saved copies of these rows. Throws `store-busy` or `store-failed`. */
  forget(rows: readonly KeptRow[]): void {
    const { guard, engine } = this.#context;
    if (rows.length > 0)
      guard.write(() => engine.transactions.run("NORMAL", (db) => rows.forEach((row) => forgetKept(db, row))));
  }

  /** Decides whether to rewrite a saved row, to wait for more changes, or to discard the row. */
  #decide(kept: KeptRow, records: readonly DropRecord[]): RowWrite | "wait" | "forget" {
    const { engine, origins, owners } = this.#context;
    const rows = engine.rows.get(kept.table);
    const key = decodeKey(kept.key, kept.key.length);
    // The row cannot be rewritten if its table is gone, or now has a different key.
    if (rows?.table.key.length !== key.length) return "forget";
    const tombstone = rows.tombstone(kept.key);
    const hash = hashKey(kept.table, kept.key);
    const { hlc: keptHlc, origin } = kept;
    const isFromThisHost = origin !== null && this.#workerRows.isOwn({ hlc: keptHlc, origin });
    const currentRow = rows.read(key, kept.key);
    const lastWrite = currentRow?.clock ?? tombstone;
    // Claim the row back if a removed host has replaced it. `unlessAfter` skips the write if the row changes again.
    if (isFromThisHost && lastWrite !== undefined && this.#isLateWriteOfRemovedHost(kept, rows, lastWrite))
      return { table: kept.table, values: valuesOf(rows, kept), claim: true, unlessAfter: lastWrite.hlc };
    if (currentRow !== undefined) return "forget";
    // The record need not name this host: during a network partition, a member may drop a key without knowing that it
    // now belongs to this host. But if the tombstone has a later epoch, another worker had claimed the row, and it was
    // that worker's row that was dropped.
    const isUnclaimed = isFromThisHost && (tombstone?.epoch ?? 0) <= kept.epoch;
    const concernsThisHost = ({ nodes }: DropRecord): boolean => isUnclaimed || nodes.includes(owners.self.node);
    // A drop and its tombstones share one timestamp. Without a tombstone, any drop since the saved write may be the
    // cause.
    const causedDeletion = ({ hlc }: DropRecord): boolean =>
      tombstone === undefined ? hlc >= kept.hlc : hlc === tombstone.hlc;
    if (records.some((record) => concernsThisHost(record) && causedDeletion(record) && record.hashes.has(hash)))
      return { table: kept.table, values: valuesOf(rows, kept), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };
    // A merge can deliver the rows of one transaction in different pieces, so the drop record may still arrive.
    const hasWholeTransaction =
      tombstone === undefined || holds(origins.holding(origins.originOf(tombstone.origin)), tombstone.version);
    return hasWholeTransaction ? "forget" : "wait";
  }

  /** Whether the row was replaced by a late write from a host that had already lost the key through its removal. */
  #isLateWriteOfRemovedHost(kept: KeptRow, rows: TableRows, lastWrite: Clock): boolean {
    const { plain, origins, owners } = this.#context;
    const node = originNode(origins.originOf(lastWrite.origin));
    const worker = this.#names.all().get(node);
    // Only another known worker's write to a table with an owner column can qualify.
    if (worker === undefined || node === owners.self.node || rows.table.ownerIndex === -1) return false;
    const removalByOperator = plain
      .prepare(REMOVED_BETWEEN)
      .get({ worker, node, clearing: CLEARING.key.of(node), kept: kept.hlc, written: lastWrite.hlc });
    if (removalByOperator !== undefined) return true;
    // If an older host with this worker's name returns, it rightly regains its machines together with the name.
    if (worker === owners.self.worker || rows.tombstone(kept.key) !== undefined) return false;
    // Otherwise, look for an automatic removal that took this key from the writer before this host wrote the row.
    return this.#records("worker = ?", worker).some(
      ({ hlc, nodes, hashes }) => hlc < kept.hlc && nodes.includes(node) && hashes.has(hashKey(kept.table, kept.key)),
    );
  }

  /** Reads the drop records that match an SQL condition, oldest first. */
  #records(condition: string, value: SqlValue): DropRecord[] {
    const statement = this.#context.plain.prepare(`${RECORDS} AND ${condition} ORDER BY _patina_hlc`);
    return (statement.raw().safeIntegers(true).all(value) as [Hlc, string][]).map(([hlc, detail]) => {
      const { nodes = [], hashes } = DROP.details.decode(detail) ?? {};
      return { hlc, nodes, hashes: new Set(hashes) };
    });
  }
}

function valuesOf(rows: TableRows, { key, state }: KeptRow): RowWrite["values"] {
  return writableOf(rows, decodeKey(key, key.length), decodeState(rows.table, state, state.length).values);
}

function hashKey(table: string, key: Uint8Array): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(hashOf(Buffer.from(rowId(table, key))));
  return bytes.toString("base64").slice(0, DROP_HASH_CHARS);
}
