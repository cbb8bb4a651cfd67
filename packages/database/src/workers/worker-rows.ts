/**
 * Finds all rows that belong to a worker, and works out which host each row came from. Several hosts can use one worker
 * name in succession, so removing an old host must not delete its successor's rows. The search covers every table with
 * an owner column, and every app table with a worker column.
 *
 * For example, host A is `iad-3` until host B takes the name over at 10:00. A row that A wrote stays A's. If another
 * worker wrote a row for `iad-3`, the row's timestamp (`hlc`) decides: it is A's before 10:00, and B's afterwards.
 * A row stores that timestamp in its "clock", together with its `origin`, a number that stands for the writing agent.
 */
import { type Hlc, hlcToMs, originNode, type RowWrite, type SqlValue } from "@patina/base";
import { claimantsOfRow, hostOfRow, hostsOf, type NamedHost } from "@patina/endpoints";
import type { DatabaseContext } from "../engine.js";
import { encodeKey } from "../rows/row-codec.js";
import type { Clock } from "../rows/row-clock.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import { quoteName } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";
import type { WorkerOrders } from "../tables/orders.js";
import type { Workers } from "../tables/workers.js";

export interface WorkerRow {
  readonly table: string;
  /** The primary key by column name, in key order. */
  readonly key: RowWrite["values"];
  readonly keyValues: readonly SqlValue[];
  readonly hlc: Hlc;
  /** The node ids, normally one, of the host that the row came from. Empty if no agent has ever had the name. */
  readonly nodes: readonly string[];
  /**
   * Usually the same as `nodes`. But if another worker wrote the row at 10:05, it may not have heard of B's takeover,
   * and may have meant A. `nodes` then has only B, while this has both A and B.
   */
  readonly claimants: readonly string[];
}

type SelectedRow = [hlc: Hlc, origin: bigint, ...keyValues: SqlValue[]];

export class WorkerRows {
  readonly #context: DatabaseContext;
  readonly #workerNames: Workers;
  readonly #adminState: WorkerOrders;

  constructor(context: DatabaseContext, names: Workers, orders: WorkerOrders) {
    this.#context = context;
    this.#workerNames = names;
    this.#adminState = orders;
  }

  /** Returns the hosts that have used this worker name, oldest first. */
  hosts(worker: string): NamedHost[] {
    return hostsOf(this.#adminState.of(worker), this.#workerNames.nodesNamed(worker));
  }

  /** Returns the worker's rows in all tables. */
  of(worker: string): WorkerRow[] {
    const { engine } = this.#context;
    const hosts = this.hosts(worker);
    return [...engine.tables.values()].flatMap((table) => {
      const workerColumn = engine.rows.get(table.name)?.workerColumn;
      if (workerColumn === undefined) return [];
      return this.#selectRows(table, workerColumn, worker).map((row) => this.#attributeToHost(table, row, hosts));
    });
  }

  #selectRows({ key: columns, rowsTable }: Table, workerColumn: string, worker: string): SelectedRow[] {
    const { plain: db, guard } = this.#context;
    // Rows without a hash were inserted directly into the file, and have no known writer.
    const sql = `SELECT _patina_hlc, _patina_origin, ${columns.map(quoteName).join()} FROM ${quoteName(rowsTable)}
        WHERE ${quoteName(workerColumn)} = ? AND _patina_hash IS NOT NULL`;
    return guard.read(() => db.prepare(sql).raw().safeIntegers(true).all(worker)) as SelectedRow[];
  }

  #attributeToHost(table: Table, [hlc, origin, ...keyValues]: SelectedRow, hosts: readonly NamedHost[]): WorkerRow {
    const key = Object.fromEntries(table.key.map((name, at) => [name, keyValues[at] ?? null]));
    const writerNode = originNode(this.#context.origins.originOf(Number(origin)));
    const claimants = claimantsOfRow(hosts, writerNode, hlcToMs(hlc)).flatMap((host) => host.nodes);
    const nodes = this.#nodesOfSourceHost(hosts, { hlc, origin: Number(origin) });
    return { table: table.name, key, keyValues, hlc, nodes, claimants };
  }

  /**
   * Returns a write that takes over a row from another host with the same worker name, by rewriting it unchanged. The
   * write does nothing if the row has changed since it was read.
   */
  rewriting({ table, keyValues, hlc }: WorkerRow): RowWrite | undefined {
    const rows = this.#context.engine.rows.get(table);
    const row = this.#context.guard.read(() => rows?.read(keyValues, encodeKey(keyValues)));
    if (rows === undefined || row === undefined) return undefined;
    return { table, values: writableOf(rows, keyValues, row.values), unlessAfter: hlc };
  }

  /**
   * Whether a row has this worker's name but came from another host. Writing such a row gives it a new timestamp even
   * if no value changes, so that it becomes this host's row.
   */
  isFromOtherHost(
    rows: TableRows,
    key: readonly SqlValue[],
    { values, clock }: Pick<StoredRow, "values" | "clock">,
  ): boolean {
    const { worker } = this.#context.owners.self;
    if (clock === undefined) return false;
    const isOnlyHostWithName = this.#workerNames.nodesNamed(worker).length < 2;
    if (isOnlyHostWithName) return false;
    return rows.workerOf(key, values) === worker && !this.isOwn(clock);
  }

  /**
   * Whether this node wrote or deleted a row with the primary key `id` after every change it has from other nodes.
   * An agent that has restarted during a network partition uses this to recognise the writes it made while isolated.
   */
  wasWrittenAlone(id: string): boolean {
    const { engine, guard, origins, owners } = this.#context;
    const keyBytes = encodeKey([id]);
    const exceptNode = owners.self.node;
    const lastWriteByOthers = origins.highWater(exceptNode); // Anything later must have been written here.
    return [...engine.rows.values()].some((rows) => {
      const hasWorkerRowsById = rows.table.key.length === 1 && rows.workerColumn !== undefined;
      if (!hasWorkerRowsById) return false;
      const clock = guard.read(() => rows.read([id], keyBytes)?.clock ?? rows.tombstone(keyBytes));
      return clock !== undefined && clock.hlc > lastWriteByOthers;
    });
  }

  /** Whether a row that has this worker's name and this timestamp came from this host. */
  isOwn(clock: Pick<Clock, "hlc" | "origin">): boolean {
    const { node, worker } = this.#context.owners.self;
    return this.#nodesOfSourceHost(this.hosts(worker), clock).includes(node);
  }

  /** Returns the node ids of the host that a row came from, judged by the row's writer and time. */
  #nodesOfSourceHost(hosts: readonly NamedHost[], { hlc, origin }: Pick<Clock, "hlc" | "origin">): readonly string[] {
    return hostOfRow(hosts, originNode(this.#context.origins.originOf(origin)), hlcToMs(hlc))?.nodes ?? [];
  }
}

/**
 * Returns a write that deletes a row on its owner's behalf, unless the row has changed since it was read. The row
 * keeps its owner, because the tombstone of a row that changed its owner could never be purged.
 */
export function deletionOf({ table, key, hlc }: WorkerRow): RowWrite {
  return { table, values: key, deleted: true, asOwner: true, unlessAfter: hlc };
}

/** Returns a row's values by column name, without the hidden columns, which cannot be written. */
export function writableOf(
  { table }: TableRows,
  key: readonly SqlValue[],
  values: readonly SqlValue[],
): RowWrite["values"] {
  const names = [...table.key, ...table.values.map(({ name }) => name)];
  const cells = [...key, ...values];
  return Object.fromEntries(names.flatMap((name, at) => (table.writable.has(name) ? [[name, cells[at] ?? null]] : [])));
}
