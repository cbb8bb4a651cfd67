/** A worker's rows, with the host that each came from: those of every table with owners, and of every table of apps with a column for the worker. */
import { type Hlc, hlcToMs, originNode, type RowWrite, type SqlValue } from "@patina/base";
import { claimantsOfRow, hostOfRow, hostsOf, type NamedHost } from "@patina/endpoints";
import type { StoreContext } from "../engine.js";
import { encodeKey } from "../rows/row-codec.js";
import type { Clock, StoredRow, TableRows } from "../rows/rows.js";
import { quoteName } from "../sql/tokens.js";
import type { WorkerOrders } from "../tables/orders.js";
import type { Workers } from "../tables/workers.js";

export interface WorkerRow {
  readonly table: string;
  /** By column, in the key's order. */
  readonly key: RowWrite["values"];
  readonly keyValues: readonly SqlValue[];
  readonly hlc: Hlc;
  /** The nodes of the host that it came from; none if no agent has had the worker's name. */
  readonly nodes: readonly string[];
  /** These, and for a row that another worker wrote, the nodes of all hosts that had got the name by then. */
  readonly claimants: readonly string[];
}

export class WorkerRows {
  readonly #context: StoreContext;
  readonly #names: Workers;
  readonly #orders: WorkerOrders;

  constructor(context: StoreContext, names: Workers, orders: WorkerOrders) {
    this.#context = context;
    this.#names = names;
    this.#orders = orders;
  }

  /** The oldest first. */
  hosts(worker: string): NamedHost[] {
    return hostsOf(this.#orders.of(worker), this.#names.nodesNamed(worker));
  }

  of(worker: string): WorkerRow[] {
    const { engine, plain, guard } = this.#context;
    const hosts = this.hosts(worker);
    return [...engine.tables.values()].flatMap(({ name: table, key: columns, rowsTable }) => {
      const column = engine.rows.get(table)?.workerColumn;
      if (column === undefined) return [];
      const sql = `SELECT _patina_hlc, _patina_origin, ${columns.map(quoteName).join()} FROM ${quoteName(rowsTable)}
        WHERE ${quoteName(column)} = ? AND _patina_hash IS NOT NULL`;
      const rows = guard.read(() => plain.prepare(sql).raw().safeIntegers(true).all(worker));
      return (rows as [Hlc, bigint, ...SqlValue[]][]).map(([hlc, origin, ...keyValues]) => {
        const key = Object.fromEntries(columns.map((name, at) => [name, keyValues[at] ?? null]));
        const writer = originNode(this.#context.origins.originOf(Number(origin)));
        const claimants = claimantsOfRow(hosts, writer, hlcToMs(hlc)).flatMap(({ nodes }) => nodes);
        return { table, key, keyValues, hlc, nodes: this.#nodesOf(hosts, { hlc, origin: Number(origin) }), claimants };
      });
    });
  }

  /** Writes a namesake's row as it is, which makes it this host's. A row that has changed since it was read stays. */
  rewriting({ table, keyValues, hlc }: WorkerRow): RowWrite | undefined {
    const rows = this.#context.engine.rows.get(table);
    const row = this.#context.guard.read(() => rows?.read(keyValues, encodeKey(keyValues)));
    if (rows === undefined || row === undefined) return undefined;
    return { table, values: writableOf(rows, keyValues, row.values), unlessAfter: hlc };
  }

  /** Whether a row has this worker's name, and came from another host. A write of it counts even if no value changes. */
  isOfNamesake(
    rows: TableRows,
    key: readonly SqlValue[],
    { values, clock }: Pick<StoredRow, "values" | "clock">,
  ): boolean {
    const { node, worker } = this.#context.owners.self;
    if (clock === undefined || this.#names.nodesNamed(worker).length < 2) return false;
    return rows.workerOf(key, values) === worker && !this.#nodesOf(this.hosts(worker), clock).includes(node);
  }

  /** Whether this node has written or deleted a row with this key, and has had no change of any other node since. */
  wasWrittenAlone(id: string): boolean {
    const { engine, guard, origins, owners } = this.#context;
    const [keyBytes, othersHlc] = [encodeKey([id]), origins.highWater(owners.self.node)];
    return [...engine.rows.values()].some((rows) => {
      if (rows.table.key.length !== 1 || rows.workerColumn === undefined) return false;
      const clock = guard.read(() => rows.read([id], keyBytes)?.clock ?? rows.tombstone(keyBytes));
      return clock !== undefined && clock.hlc > othersHlc;
    });
  }

  /** Whether a row of this agent's worker with this clock came from this host. */
  isOwn(clock: Pick<Clock, "hlc" | "origin">): boolean {
    const { node, worker } = this.#context.owners.self;
    return this.#nodesOf(this.hosts(worker), clock).includes(node);
  }

  #nodesOf(hosts: readonly NamedHost[], { hlc, origin }: Pick<Clock, "hlc" | "origin">): readonly string[] {
    return hostOfRow(hosts, originNode(this.#context.origins.originOf(origin)), hlcToMs(hlc))?.nodes ?? [];
  }
}

/** It claims nothing, so its tombstone is forgotten like any other. A row that has changed since it was read stays. */
export function deletionOf({ table, key, hlc }: WorkerRow): RowWrite {
  return { table, values: key, deleted: true, asOwner: true, unlessAfter: hlc };
}

/** A row's cells by column, without those that no write may name. */
export function writableOf(
  { table }: TableRows,
  key: readonly SqlValue[],
  values: readonly SqlValue[],
): RowWrite["values"] {
  const [names, cells] = [
    [...table.key, ...table.values.map(({ name }) => name)],
    [...key, ...values],
  ];
  return Object.fromEntries(names.flatMap((name, at) => (table.writable.has(name) ? [[name, cells[at] ?? null]] : [])));
}
