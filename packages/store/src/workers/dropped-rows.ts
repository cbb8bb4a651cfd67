/**
 * Drops the rows of a host that seems gone for good, so that the host can take that back. The transaction also writes a record with a
 * hash of each row's key. The record outlasts the tombstones, and tells the host which of its missing rows no user has deleted.
 */
import { type Hlc, holds, type RowWrite } from "@patina/base";
import type { StoreContext } from "../engine.js";
import { forgetKept, type KeptRow, keptRows } from "../rows/kept-rows.js";
import { decodeKey, decodeState, encodeKey, hashOf, rowId } from "../rows/row-codec.js";
import type { TableRows } from "../rows/rows.js";
import { ORDERS } from "../tables/orders.js";
import { deletionOf, type WorkerRow } from "./worker-rows.js";

interface DropRecord {
  readonly hlc: Hlc;
  readonly hashes: ReadonlySet<string>;
}

export interface Rescue {
  readonly kept: KeptRow;
  readonly write: RowWrite;
}

/** 36 bits. A user's deletion passes for a guess once in 14 million times, with a full record. */
const HASH_CHARS = 6;
const RECORDS = `SELECT _patina_hlc, detail FROM ${ORDERS.rows} WHERE worker = ? AND kind > 'dropped/' AND kind < 'dropped0'`;

export class DroppedRows {
  readonly #context: StoreContext;
  /** Rows that have to wait hold up no others. */
  #afterId = "";

  constructor(context: StoreContext) {
    this.#context = context;
  }

  /** One transaction, for rows of one host. Commit it before the next call. */
  dropping(worker: string, rows: readonly WorkerRow[]): RowWrite[] {
    if (rows[0] === undefined) return [];
    const { self, origins } = this.#context;
    const kind = `dropped/${self}:${origins.holding(self).head}`;
    const detail = `${rows[0].nodes.join()} ${rows.map(({ table, keyValues }) => hashKey(table, encodeKey(keyValues))).join("")}`;
    // It is no order in force, so agents do not keep it in memory.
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
    const records = all.length === 0 ? [] : this.#ownRecords();
    const judged = all.map((kept) => ({ kept, write: this.#judge(kept, records) }));
    this.forget(judged.flatMap(({ kept, write }) => (write === "forget" ? kept : [])));
    const rescues = judged.flatMap(({ kept, write }) => (typeof write === "string" ? [] : { kept, write }));
    return { rescues, hasMore: this.#afterId !== "" };
  }

  /** Throws like `commit`. */
  forget(rows: readonly KeptRow[]): void {
    const { guard, engine } = this.#context;
    if (rows.length > 0)
      guard.write(() => engine.transactions.run("NORMAL", (db) => rows.forEach((row) => forgetKept(db, row))));
  }

  #judge(kept: KeptRow, records: readonly DropRecord[]): RowWrite | "wait" | "forget" {
    const { engine, origins } = this.#context;
    const [rows, key] = [engine.rows.get(kept.table), decodeKey(kept.key, kept.key.length)];
    if (rows?.table.key.length !== key.length || rows.read(key, kept.key) !== undefined) return "forget";
    const [tombstone, hash] = [rows.tombstone(kept.key), hashKey(kept.table, kept.key)];
    const isBehindIt = ({ hlc }: DropRecord): boolean =>
      tombstone === undefined ? hlc > kept.hlc : hlc === tombstone.hlc;
    if (records.some((record) => isBehindIt(record) && record.hashes.has(hash)))
      return { table: kept.table, values: valuesOf(rows, kept), asOwner: true, unlessAfter: tombstone?.hlc ?? 0n };
    // A merge brings the rows of one transaction in different pieces, so the record may still come.
    const isWhole =
      tombstone === undefined || holds(origins.holding(origins.originOf(tombstone.origin)), tombstone.version);
    return isWhole ? "forget" : "wait";
  }

  #ownRecords(): DropRecord[] {
    const { plain, owners } = this.#context;
    const rows = plain.prepare(RECORDS).raw().safeIntegers(true).all(owners.self.worker) as [Hlc, string][];
    return rows.flatMap(([hlc, detail]) => {
      const [nodes = "", text = ""] = detail.split(" ");
      return nodes.includes(owners.self.node)
        ? { hlc, hashes: new Set(text.match(new RegExp(`.{${HASH_CHARS}}`, "g"))) }
        : [];
    });
  }
}

function valuesOf({ table }: TableRows, { key, state }: KeptRow): RowWrite["values"] {
  const names = [...table.key, ...table.values.map(({ name }) => name)];
  const cells = [...decodeKey(key, key.length), ...decodeState(table, state, state.length).values];
  return Object.fromEntries(names.flatMap((name, at) => (table.writable.has(name) ? [[name, cells[at] ?? null]] : [])));
}

function hashKey(table: string, key: Uint8Array): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(hashOf(Buffer.from(rowId(table, key))));
  return bytes.toString("base64").slice(0, HASH_CHARS);
}
