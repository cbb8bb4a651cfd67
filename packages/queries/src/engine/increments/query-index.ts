/**
 * Finds the live queries (SQL subscriptions) that a changed row may affect, without testing every query. Suppose that a
 * thousand queries read `machines WHERE app = ?`, each for another app. Such a condition is an _equality_, and each
 * query is filed under the value that it requires, its _bucket_. When a machine changes, one shared statement (a
 * _probe_) reads the row's bucket: `SELECT app FROM machines WHERE id = ?`. If that gives `web`, the change affects:
 *
 * - the queries in the bucket `web`;
 * - the queries that used the row until now, since its app may have changed;
 * - the queries that read `machines` without any equality.
 */
import type { SqlValue } from "@patina/base";
import { keyEquals, quoteName } from "@patina/database/threads";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { bucketOf, type Equalities } from "../plan/equalities.ts";
import { keyText } from "../value-text.ts";
import { MultiMap } from "./multi-map.ts";

/** One use of a table in a query. A query that joins a table with itself has two. */
export interface TableUse<Query> {
  readonly query: Query;
  readonly table: string;
  /** The names of the table's primary key columns. */
  readonly key: readonly string[];
  readonly equalities: Equalities | undefined;
}

/** Is shared by all uses whose equalities are on the same columns. */
interface Probe<Query> {
  /** Is compiled when the first row changes. */
  statement: PreparedStatement | undefined;
  readonly byBucket: MultiMap<TableUse<Query>>;
}

interface TableIndex<Query> {
  /** The uses without equalities, which every change of the table may affect. */
  readonly unfiltered: Set<TableUse<Query>>;
  /** Maps a row's key to the uses that currently include that row. */
  readonly usesByRowKey: MultiMap<TableUse<Query>>;
  /** The probes, keyed by their SQL text. */
  readonly probes: Map<string, Probe<Query>>;
}

export class QueryIndex<Query> {
  readonly #db: Database;
  readonly #tables = new Map<string, TableIndex<Query>>();

  constructor(db: Database) {
    this.#db = db;
  }

  add(use: TableUse<Query>): void {
    const { unfiltered, probes } = this.#indexOfTable(use.table);
    if (use.equalities === undefined) return void unfiltered.add(use);
    const sql = probeSql(use, use.equalities);
    const probe = probes.get(sql) ?? { statement: undefined, byBucket: new MultiMap() };
    probes.set(sql, probe);
    for (const bucket of use.equalities.buckets) probe.byBucket.add(bucket, use);
  }

  remove(use: TableUse<Query>, usedRowKeys: Iterable<string>): void {
    const { unfiltered, probes, usesByRowKey } = this.#indexOfTable(use.table);
    if (use.equalities === undefined) return void unfiltered.delete(use);
    for (const key of usedRowKeys) usesByRowKey.delete(key, use);
    const sql = probeSql(use, use.equalities);
    for (const bucket of use.equalities.buckets) probes.get(sql)?.byBucket.delete(bucket, use);
    if (probes.get(sql)?.byBucket.isEmpty === true) probes.delete(sql);
  }

  /** Records that the query now uses the row with this key, so that it is told when the row stops matching. */
  watchRow(use: TableUse<Query>, key: string): void {
    if (use.equalities !== undefined) this.#indexOfTable(use.table).usesByRowKey.add(key, use);
  }

  unwatchRow(use: TableUse<Query>, key: string): void {
    this.#indexOfTable(use.table).usesByRowKey.delete(key, use);
  }

  /** Returns the queries that a change of this row may affect. */
  queriesAffectedBy(table: string, key: readonly SqlValue[]): Set<Query> {
    const { unfiltered, usesByRowKey, probes } = this.#indexOfTable(table);
    const queries = new Set<Query>();
    for (const { query } of unfiltered) queries.add(query);
    for (const { query } of usesByRowKey.get(keyText(key))) queries.add(query);
    for (const [sql, probe] of probes) {
      for (const bucket of this.#readBuckets(sql, probe, key))
        for (const { query } of probe.byBucket.get(bucket)) queries.add(query);
    }
    return queries;
  }

  /**
   * Returns the bucket of a changed row. If the read fails, it returns all buckets, and each query checks the row
   * itself.
   */
  #readBuckets(sql: string, probe: Probe<Query>, key: readonly SqlValue[]): Iterable<string> {
    try {
      probe.statement ??= this.#db.prepare(sql).raw().safeIntegers();
      const row = probe.statement.get(key) as SqlValue[] | undefined;
      return row === undefined ? [] : [bucketOf(row)];
    } catch {
      return probe.byBucket.keys();
    }
  }

  #indexOfTable(table: string): TableIndex<Query> {
    const index = this.#tables.get(table) ?? { unfiltered: new Set(), usesByRowKey: new MultiMap(), probes: new Map() };
    this.#tables.set(table, index);
    return index;
  }
}

function probeSql({ table, key }: TableUse<unknown>, { columns }: Equalities): string {
  return `SELECT ${columns.map(quoteName).join(", ")} FROM ${quoteName(table)} WHERE ${keyEquals(key)}`;
}
