/**
 * Drops the rows of a host that seems gone for good, so that the host can take that back. The transaction also writes a record with a
 * hash of each row's key. The record outlasts the tombstones, and tells the host which of its missing rows no user has deleted.
 */
import { type Hlc, holds, originNode, type RowWrite, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { StoreContext } from "../engine.js";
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
  /** The nodes of the hosts whose rows it has dropped. */
  readonly nodes: readonly string[];
  readonly hashes: ReadonlySet<string>;
}

export interface Rescue {
  readonly kept: KeptRow;
  readonly write: RowWrite;
}

const { drop: DROP, removal: REMOVAL, clearing: CLEARING } = ORDER_RECORDS;
const RECORDS = `SELECT _patina_hlc, detail FROM ${ORDERS.rows} WHERE ${DROP.key.sql}`;
/** Finds a row if an operator removed a node before `@kept`, and the node wrote at `@written` before it had obeyed. */
const REMOVED_BETWEEN = `SELECT 1 FROM ${ORDERS.rows} AS removal JOIN ${ORDERS.rows} AS clearing USING (worker)
  WHERE worker = @worker AND removal.kind = '${REMOVAL.key.of()}' AND removal.active AND instr(removal.detail, @node) AND removal._patina_hlc < @kept
    AND clearing.kind = @clearing AND (clearing.active OR clearing._patina_hlc > @written)`;

export class DroppedRows {
  readonly #context: StoreContext;
  readonly #workerRows: WorkerRows;
  readonly #names: Workers;
  /** Rows that have to wait hold up no others. */
  #afterId = "";

  constructor(context: StoreContext, workerRows: WorkerRows, names: Workers) {
    this.#context = context;
    this.#workerRows = workerRows;
    this.#names = names;
  }

  /** One transaction, for rows of one worker. Commit it before the next call. */
  dropping(worker: string, rows: readonly WorkerRow[]): RowWrite[] {
    if (rows.length === 0) return [];
    const { self, origins } = this.#context;
    const kind = DROP.key.of(`${self}:${origins.holding(self).head}`);
    const nodes = [...new Set(rows.flatMap(({ claimants }) => claimants))];
    const detail = DROP.details.encode({
      nodes,
      hashes: rows.map(({ table, keyValues }) => hashKey(table, encodeKey(keyValues))),
    });
    return [{ table: ORDERS.table, values: { worker, kind, active: 0n, detail } }, ...rows.map(deletionOf)];
  }

  /**
   * Looks at the next own rows that others have deleted. Returns the writes that bring back those that a guess has dropped, and
   * forgets the others. `hasMore` is false after the last of them. Throws like `commit`.
   */
  nextRescues(rowsMax: number): { readonly rescues: Rescue[]; readonly hasMore: boolean } {
    const { plain, guard } = this.#context;
    const all = guard.read(() => keptRows(plain, this.#afterId, rowsMax));
    this.#afterId = all[rowsMax - 1]?.id ?? "";
    const oldest = all.reduce((least, { hlc }) => (hlc < least ? hlc : least), all[0]?.hlc ?? 0n);
    // A drop may have the very time of the write that it beats, since origins break such ties.
    const records = all.length === 0 ? [] : this.#records("_patina_hlc >= ?", oldest);
    const judged = all.map((kept) => ({ kept, write: this.#judge(kept, records) }));
    this.forget(judged.flatMap(({ kept, write }) => (write === "forget" ? kept : [])));
    const rescues = judged.flatMap(({ kept, write }) => (typeof write === "string" ? [] : { kept, write }));
    return { rescues, hasMore: this.#afterId !== "" };
  }

  /** A restore may bring a drop that the host never applied. So the host keeps the dropped rows that its replaced database has. */
  keepFrom(former: Database): void {
    const { engine, plain } = this.#context;
    const worker = this.#names.all().get(readMeta(former, "node") ?? "") ?? "";
    const records = this.#records("worker = ?", worker);
    if (records.length === 0) return;
    for (const { table, workerColumn } of engine.rows.values()) {
      const columns = [...table.key, ...table.values.map(({ name }) => name)];
      const known = former.prepare("SELECT name FROM pragma_table_xinfo(?)").pluck().all(table.rowsTable);
      if (workerColumn === undefined || ![workerColumn, ...table.key].every((it) => known.includes(it))) continue;
      const defaults = new Map(
        plain.prepare("SELECT name, dflt_value FROM pragma_table_xinfo(?)").raw().all(table.rowsTable) as [
          string,
          string | null,
        ][],
      );
      const cells = columns.map((name) => (known.includes(name) ? quoteName(name) : (defaults.get(name) ?? "NULL")));
      const sql = `SELECT _patina_hlc, ${cells.join()} FROM ${quoteName(table.rowsTable)} WHERE ${quoteName(workerColumn)} = ?`;
      for (const [hlc, ...values] of former.prepare(sql).raw().safeIntegers(true).all(worker) as [
        Hlc,
        ...SqlValue[],
      ][]) {
        const key = encodeKey(values.splice(0, table.key.length));
        const record = records.findLast(({ hashes }) => hashes.has(hashKey(table.name, key)));
        // The restore has ended the host's writes since the drop, so none of them undoes it.
        if (record !== undefined)
          keep(plain, {
            table: table.name,
            key,
            epoch: 0, // Only a record that names this host brings the row back, in any epoch.
            hlc: hlc < record.hlc ? hlc : record.hlc - 1n,
            origin: null,
            state: encodeState(table, values),
          });
      }
    }
  }

  /** Throws like `commit`. */
  forget(rows: readonly KeptRow[]): void {
    const { guard, engine } = this.#context;
    if (rows.length > 0)
      guard.write(() => engine.transactions.run("NORMAL", (db) => rows.forEach((row) => forgetKept(db, row))));
  }

  #judge(kept: KeptRow, records: readonly DropRecord[]): RowWrite | "wait" | "forget" {
    const { engine, origins, owners } = this.#context;
    const [rows, key] = [engine.rows.get(kept.table), decodeKey(kept.key, kept.key.length)];
    if (rows?.table.key.length !== key.length) return "forget";
    const [tombstone, hash] = [rows.tombstone(kept.key), hashKey(kept.table, kept.key)];
    const { hlc: keptHlc, origin } = kept;
    const isOwn = origin !== null && this.#workerRows.isOwn({ hlc: keptHlc, origin });
    const present = rows.read(key, kept.key);
    const last = present?.clock ?? tombstone;
    if (isOwn && last !== undefined && this.#isOfPredecessor(kept, rows, last))
      return { table: kept.table, values: valuesOf(rows, kept), claim: true, unlessAfter: last.hlc };
    if (present !== undefined) return "forget";
    // A host behind a cut may drop a key that has long belonged to a host which it never knew. But in a later epoch, the
    // dropped row was that of a worker which had claimed it.
    const isUnclaimed = isOwn && (tombstone?.epoch ?? 0) <= kept.epoch;
    const isMeant = ({ nodes }: DropRecord): boolean => isUnclaimed || nodes.includes(owners.self.node);
    const isBehindIt = ({ hlc }: DropRecord): boolean =>
      tombstone === undefined ? hlc >= kept.hlc : hlc === tombstone.hlc;
    if (records.some((record) => isMeant(record) && isBehindIt(record) && record.hashes.has(hash)))
      return { table: kept.table, values: valuesOf(rows, kept), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };
    // A merge brings the rows of one transaction in different pieces, so the record may still come.
    const isWhole =
      tombstone === undefined || holds(origins.holding(origins.originOf(tombstone.origin)), tombstone.version);
    return isWhole ? "forget" : "wait";
  }

  /** Whether a host has replaced the row with a late write, although the region had taken that key from it before. */
  #isOfPredecessor(kept: KeptRow, rows: TableRows, last: Clock): boolean {
    const { plain, origins, owners } = this.#context;
    const node = originNode(origins.originOf(last.origin));
    const worker = this.#names.all().get(node);
    if (worker === undefined || node === owners.self.node || rows.table.ownerIndex === -1) return false;
    if (
      plain
        .prepare(REMOVED_BETWEEN)
        .get({ worker, node, clearing: CLEARING.key.of(node), kept: kept.hlc, written: last.hlc }) !== undefined
    )
      return true;
    // An older host of this name takes its machines back together with the name.
    if (worker === owners.self.worker || rows.tombstone(kept.key) !== undefined) return false;
    return this.#records("worker = ?", worker).some(
      ({ hlc, nodes, hashes }) => hlc < kept.hlc && nodes.includes(node) && hashes.has(hashKey(kept.table, kept.key)),
    );
  }

  /** The oldest first. */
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
