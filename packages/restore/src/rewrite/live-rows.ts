/**
 * Reads rows from a running cluster with their exact values and timestamps, so that an undo or a replay can compare
 * them with an earlier state. Behind each user's table is one with extra columns, of which `_patina_hlc` and
 * `_patina_epoch` make up the row's timestamp. A deleted row leaves a tombstone with only its key and timestamp.
 * Everything goes through ordinary SQL queries to an agent's API, so it never blocks the agent's writes.
 */
import { type PatinaClient } from "@patina/api/client";
import type { Present } from "@patina/backup";
import type { Hlc, SqlValue } from "@patina/base";
import { type TableSchema, quoteName, rowsTable, encodeKey, keyEquals } from "@patina/database";
import { select } from "./exact-query.ts";

export type Key = readonly SqlValue[];

/**
 * Reads the present state of each key's row, in the order of `keys`. A deleted row has a timestamp but no values, until
 * its tombstone is purged.
 */
export async function presentRows(client: PatinaClient, table: TableSchema, keys: readonly Key[]): Promise<Present[]> {
  const present = keys.map((): Present => ({ values: undefined, stamp: undefined }));
  // The keys are joined as a VALUES list, whose columns SQLite names `column1`, `column2` and so on. `column1` is the
  // position in `keys`, and the rest are the key's parts.
  // For two ids: (VALUES (0,?),(1,?)) AS k CROSS JOIN … AS t ON t.id = k.column2
  const keyTuples = keys.map((key, i) => `(${i},${key.map(() => "?").join()})`);
  const matches = keyEquals(table.key, { alias: "t", valueFor: (_, i) => `k.column${i + 2}` });
  const rows = await select(
    client,
    ["k.column1", "_patina_hlc", "_patina_epoch", ...columnsOf(table).map((name) => `t.${quoteName(name)}`)],
    `(VALUES ${keyTuples.join()}) AS k CROSS JOIN ${quoteName(rowsTable(table.name))} AS t ON ${matches}`,
    keys.flat(),
  );
  const tombstones = rows.length === keys.length ? [] : await tombstonesOf(client, table, keys);
  for (const [i, hlc, epoch, ...values] of [...tombstones, ...rows]) {
    const stamp = { hlc: hlc as bigint, epoch: Number(epoch) };
    present[Number(i)] = { values: values.length === 0 ? undefined : values, stamp };
  }
  return present;
}

/** Returns `[position in keys, hlc, epoch]` for each key whose row has been deleted. */
async function tombstonesOf(client: PatinaClient, table: TableSchema, keys: readonly Key[]): Promise<SqlValue[][]> {
  const keyTuples = keys.map((key, i) => `(${i},x'${Buffer.from(encodeKey(key)).toString("hex")}')`);
  const from = `(VALUES ${keyTuples.join()}) CROSS JOIN _patina_tombstones ON tbl = ? AND key = column2`;
  return select(client, ["column1", "hlc", "epoch"], from, [table.name]);
}

/** The time of the latest deletion whose tombstone has been purged, or 0. */
export async function latestForgottenDeletion(client: PatinaClient): Promise<Hlc> {
  const [row] = await select(client, ["value"], "_patina_meta WHERE key = 'horizon'", []);
  return BigInt(String(row?.[0] ?? 0));
}

/** The columns that are stored, in the schema's order. */
export function columnsOf({ columns }: TableSchema): string[] {
  return columns.flatMap(({ name, isGenerated }) => (isGenerated ? [] : [name]));
}

/**
 * A FROM expression for the underlying table, which includes the timestamp columns. It is aliased to the name that
 * users know.
 */
export function tableWithTimestamps({ name }: TableSchema): string {
  return `${quoteName(rowsTable(name))} AS ${quoteName(name)}`;
}
