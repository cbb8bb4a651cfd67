/** Drains and removals, in a replicated table: any agent takes an order, also for a worker that is down. */
import { must, type RowWrite } from "@patina/base";
import type { OrderDetails, OrderKind, Orders } from "@patina/endpoints";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { ORDER_RECORDS } from "../records/cluster-records.js";
import type { Details } from "../records/kind.js";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/**
 * Only the engine writes these rows. A lifted order keeps its row, and `at` makes each write differ from the last. So an agent can also lift
 * an order that it has not received yet.
 */
export const ORDERS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_orders (
      worker TEXT NOT NULL,
      kind TEXT NOT NULL,
      active INTEGER NOT NULL DEFAULT 0,
      detail TEXT NOT NULL DEFAULT '',
      at INTEGER NOT NULL DEFAULT 0,
      PRIMARY KEY (worker, kind))`,
    true,
  ).tables[0],
  "a table",
);

/** Where the rows are written, and where they are read. */
export const ORDERS = { table: ORDERS_TABLE.name, rows: rowsTable(ORDERS_TABLE.name) } as const;

export class WorkerOrders {
  readonly #read: PreparedStatement;
  readonly #byWorker = new Map<string, Orders>();

  constructor(db: Database) {
    const sql = `SELECT worker, kind, detail, at FROM ${ORDERS.rows} WHERE active <> 0`;
    this.#read = db.prepare(`${sql} AND worker = ?`).raw();
    this.#put(db.prepare(sql).raw().all());
  }

  /** Call it after rows of this worker have changed. */
  reload(worker: string): void {
    this.#byWorker.delete(worker);
    this.#put(this.#read.all(worker));
  }

  #put(rows: readonly unknown[]): void {
    for (const [worker, kind, detail, at] of rows as [string, OrderKind, string, number][])
      this.#byWorker.set(worker, {
        ...this.#byWorker.get(worker),
        [kind]: { detail: detailsOf(kind)?.decode(detail), atMs: Number(at) },
      });
  }

  /** The orders in force, by worker. */
  all(): ReadonlyMap<string, Orders> {
    return this.#byWorker;
  }

  of(worker: string): Orders {
    return this.#byWorker.get(worker) ?? {};
  }

  ordering<Kind extends OrderKind>(worker: string, kind: Kind, atMs: number, details: OrderDetails[Kind]): RowWrite {
    const detail = detailsOf(kind)?.encode(details) ?? "";
    return { table: ORDERS.table, values: { worker, kind, active: 1n, detail, at: BigInt(Math.floor(atMs)) } };
  }

  lifting(worker: string, kind: OrderKind, atMs: number): RowWrite {
    return { table: ORDERS.table, values: { worker, kind, active: 0n, detail: "", at: BigInt(Math.floor(atMs)) } };
  }
}

/** Undefined for an order of a later release. */
function detailsOf(kind: string): Details<unknown> | undefined {
  return Object.values(ORDER_RECORDS).find(({ key }) => key.partsIn(kind) !== undefined)?.details;
}
