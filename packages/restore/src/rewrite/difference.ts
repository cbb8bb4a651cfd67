/**
 * Describes for the operator what `patina region undo` or `patina salvage replay` changes: the number of rows for each
 * table and outcome, and a few examples. An example has only the columns that differ, such as
 * `present: { state: "stopped" }` and `wanted: { state: "started" }`.
 */
import type { Action, LeftBecause } from "@patina/backup";
import { valueToJson, type SqlValue } from "@patina/base";
import { type TableSchema, isSameValue, decodeKey } from "@patina/database";
import { columnsOf } from "./live-rows.ts";

/** Either the write that a row needs, or the reason why it is left alone. */
export type Outcome = Action | LeftBecause;

type Json = Readonly<Record<string, ReturnType<typeof valueToJson>>>;

export interface ShownRow {
  readonly table: string;
  readonly key: Json;
  readonly outcome: Outcome;
  readonly owner: string | null;
  /** The columns that differ; null where the row does not exist. */
  readonly present: Json | null;
  readonly wanted: Json | null;
  readonly detail: string | null;
}

export interface Difference {
  readonly counts: readonly { readonly table: string; readonly outcome: Outcome; readonly rows: number }[];
  /** A few example rows for each entry of `counts`. */
  readonly shown: readonly ShownRow[];
  /** The number of rows to insert, update or delete. */
  readonly changes: number;
  /** The number of rows that should have been written, but could not be. */
  readonly unwritten: number;
}

/** A row as the plan stores it. Each buffer is an encoded list of values, and is null where the row does not exist. */
export interface StoredRow extends Pick<ShownRow, "outcome" | "detail"> {
  /** Empty for a row without an owner. */
  readonly owner: string;
  readonly key: Buffer;
  readonly present: Buffer | null;
  readonly wanted: Buffer | null;
}

export function shownRow(table: TableSchema, row: StoredRow): ShownRow {
  const present = row.present && decodeValues(row.present);
  const wanted = row.wanted && decodeValues(row.wanted);
  const isColumnShown = (i: number): boolean => {
    if (present === null || wanted === null) return true;
    return !isSameValue(present[i] ?? null, wanted[i] ?? null);
  };
  const shownColumns = (values: readonly SqlValue[]): Json =>
    Object.fromEntries(jsonEntries(columnsOf(table), values).filter((_, i) => isColumnShown(i)));
  return {
    table: table.name,
    key: Object.fromEntries(jsonEntries(table.key, decodeValues(row.key))),
    outcome: row.outcome,
    owner: row.owner === "" ? null : row.owner,
    present: present && shownColumns(present),
    wanted: wanted && shownColumns(wanted),
    detail: row.detail,
  };
}

function decodeValues(bytes: Buffer): SqlValue[] {
  return decodeKey(bytes, bytes.length);
}

function jsonEntries(names: readonly string[], values: readonly SqlValue[]) {
  return names.map((name, i) => [name, valueToJson(values[i] ?? null)] as const);
}
