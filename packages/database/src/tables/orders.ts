/**
 * Keeps administrative state, such as the drain or the removal of a worker. Each entry is called an order, and is
 * active until it is cancelled. Orders are rows of a replicated table, so any agent can accept one, even for a worker
 * that is down. The active orders are cached in memory.
 */
import type { ChangedRow, RowWrite } from "@patina/base";
import { LocalApps, type OrderDetails, type OrderKind, type Orders, WHOLE_REGION } from "@patina/endpoints";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { ORDER_RECORDS } from "../records/cluster-records.ts";
import type { DetailsCodec } from "../records/kind.ts";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/**
 * A system table, which users cannot write to. A cancelled order keeps its row with `active = 0`, and `at` makes each
 * write differ from the previous one. Cancelling therefore always produces a change, even at an agent that has not
 * received the order yet.
 */
export const ORDERS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_orders (
      worker TEXT NOT NULL,
      kind TEXT NOT NULL,
      active INTEGER NOT NULL DEFAULT 0,
      detail TEXT NOT NULL DEFAULT '',
      at INTEGER NOT NULL DEFAULT 0,
      PRIMARY KEY (worker, kind))`,
);

/** The table's names: `table` is for writes, and `rows` is for SQL queries. */
export const ORDERS = { table: ORDERS_TABLE.name, rows: rowsTable(ORDERS_TABLE.name) } as const;

const LOCAL_APP_KEY = ORDER_RECORDS.localApp.key;
const AWAITED = "local-apps-awaited";
/** Precedes a cluster's name in place of a pattern. */
const SOURCE = ",";

export function isLocalAppsRow({ table, key: [, kind] }: ChangedRow): boolean {
  return table === ORDERS.table && (kind === AWAITED || LOCAL_APP_KEY.partsIn(String(kind)) !== undefined);
}

export class WorkerOrders {
  /** The cluster's local apps. Undefined if it has recorded nothing about them. */
  localApps: LocalApps | undefined;
  /** When each pattern of local apps was last added or removed, by the clock of the agent that did it. */
  localAppsChangedMs: ReadonlyMap<string, number> = new Map();
  /** The clusters from which this one has taken its local apps. */
  localAppsSources: ReadonlySet<string> = new Set();
  readonly #read: PreparedStatement;
  readonly #readLocalApps: PreparedStatement;
  readonly #byWorker = new Map<string, Orders>();

  constructor(db: Database) {
    const sql = `SELECT worker, kind, detail, at FROM ${ORDERS.rows} WHERE active <> 0`;
    this.#read = db.prepare(`${sql} AND worker = ?`).raw();
    this.#readLocalApps = db
      .prepare(`SELECT kind, active <> 0, at FROM ${ORDERS.rows} WHERE worker = ? AND ${LOCAL_APP_KEY.sql}`)
      .raw();
    this.#put(db.prepare(sql).raw().all());
    this.#reloadLocalApps();
  }

  /** Refreshes the cache. Call it after this worker's orders have changed. */
  reload(worker: string): void {
    this.#byWorker.delete(worker);
    this.#put(this.#read.all(worker));
    if (worker === WHOLE_REGION) this.#reloadLocalApps();
  }

  #reloadLocalApps(): void {
    const rows = this.#readLocalApps.all(WHOLE_REGION) as [kind: string, isActive: number | bigint, at: unknown][];
    const active = rows.flatMap(([kind, isActive]) => (isActive ? (LOCAL_APP_KEY.partsIn(kind) ?? []) : []));
    this.localApps = rows.length === 0 ? undefined : new LocalApps(active);
    const times = rows.map(([kind, , at]) => [LOCAL_APP_KEY.partsIn(kind)?.[0] ?? "", Number(at)] as const);
    this.localAppsChangedMs = new Map(times.filter(([name]) => !name.startsWith(SOURCE)));
    this.localAppsSources = new Set(times.flatMap(([name]) => (name.startsWith(SOURCE) ? name.slice(1) : [])));
  }

  /** Whether the region is new, and has yet to get the routers' local apps. */
  get areLocalAppsAwaited(): boolean {
    return this.of(WHOLE_REGION)[AWAITED] !== undefined;
  }

  /** Returns the writes that record the transfer of a cluster's local apps, and end any wait for it. */
  buildLocalAppsTransfer(source: string, atMs: number): RowWrite[] {
    const kinds: OrderKind[] = [`local-app/${SOURCE}${source}`];
    if (this.areLocalAppsAwaited) kinds.push(AWAITED);
    return kinds.map((kind) => this.buildCancellation(WHOLE_REGION, kind, atMs));
  }

  #put(rows: readonly unknown[]): void {
    for (const [worker, kind, detail, at] of rows as [string, OrderKind, string, number][])
      this.#byWorker.set(worker, {
        ...this.#byWorker.get(worker),
        [kind]: { detail: detailsOf(kind)?.decode(detail), atMs: Number(at) },
      });
  }

  /** The active orders, by worker. */
  all(): ReadonlyMap<string, Orders> {
    return this.#byWorker;
  }

  /** Returns a worker's active orders, by kind. */
  of(worker: string): Orders {
    return this.#byWorker.get(worker) ?? {};
  }

  /** Returns the write that makes an order active. */
  buildWrite<Kind extends OrderKind>(worker: string, kind: Kind, atMs: number, details: OrderDetails[Kind]): RowWrite {
    const detail = detailsOf(kind)?.encode(details) ?? "";
    return { table: ORDERS.table, values: { worker, kind, active: 1n, detail, at: BigInt(Math.floor(atMs)) } };
  }

  buildCancellation(worker: string, kind: OrderKind, atMs: number): RowWrite {
    return { table: ORDERS.table, values: { worker, kind, active: 0n, detail: "", at: BigInt(Math.floor(atMs)) } };
  }
}

/** Returns the codec for an order's details, or undefined for a kind that only a later release knows. */
function detailsOf(kind: string): DetailsCodec<unknown> | undefined {
  return Object.values(ORDER_RECORDS).find(({ key }) => key.partsIn(kind) !== undefined)?.details;
}
