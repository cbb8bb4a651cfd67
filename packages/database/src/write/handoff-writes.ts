/**
 * Prepares the local writes that change only a row's owner, for `LocalWriter`. In a hand-over, the current owner gives
 * the row to another worker. In a claim, any worker takes the row for itself, typically because the owner is gone.
 * Whether this worker may make the change is checked afterwards, as for every other local write.
 */
import { AppError, type Handoff, must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Owners } from "../owners/ownership.ts";
import { type PendingRow, unreplacedUnknownColumns } from "../rows/pending-row.ts";
import { rowId } from "../rows/row-codec.ts";
import { changedColumns, type TableRows } from "../rows/rows.ts";
import { encodeState } from "../rows/state-codec.ts";
import { assertKeyText, assertUnicode } from "../rows/unicode.ts";
import { tableNamed } from "./object.ts";

export class HandoffWrites {
  readonly #owners: Owners;

  constructor(owners: Owners) {
    this.#owners = owners;
  }

  /** Throws `row-absent`, `table-unknown`, or `bad-request` for a table without owners or an invalid key. */
  *prepareRows(
    db: Database,
    handoffs: readonly Handoff[],
    tables: ReadonlyMap<string, TableRows>,
  ): Generator<PendingRow> {
    const changedRowIds = new Set<string>();
    for (const handoff of handoffs) {
      const rows = tableWithOwners(handoff, tables);
      const { key, keyBytes } = rows.locate(rows.storedKey(requestedKey(handoff, rows.table.key)));
      const id = rowId(handoff.table, keyBytes);
      if (changedRowIds.has(id)) throw new AppError("bad-request", `${handoff.table} lists one row twice`);
      const row = this.#pendingRow(db, handoff, rows, { key, keyBytes });
      if (row === undefined) continue;
      changedRowIds.add(id);
      yield row;
    }
  }

  /** Returns the row with its new owner, or undefined if nothing changes. A request without `to` is a claim. */
  #pendingRow(
    db: Database,
    { to }: Handoff,
    rows: TableRows,
    { key, keyBytes }: Pick<PendingRow, "key" | "keyBytes">,
  ): PendingRow | undefined {
    const { table } = rows;
    if (to !== undefined) assertUnicode(to, "the new owner's name");
    const current = rows.read(key, keyBytes);
    if (current === undefined) {
      throw new AppError("row-absent", `${table.name} has no such row`, {
        hint: "Query it here first: it may not have reached this agent yet.",
      });
    }
    const clockBefore = must(current.clock, "the clock of a row between writes");
    const values = current.values.slice(0, table.values.length); // Leaves out the trailing timestamp columns.
    values[table.ownerIndex] = to ?? this.#owners.self.worker;
    const update = changedColumns(current.values, values);
    const isClaim = to === undefined;
    // Claiming a row that this worker already owns changes no value. It is still written if another worker has claimed
    // the row concurrently, because a new claim settles that contest.
    const isContested = isClaim && this.#owners.conflictLog.isContested(db, table.name, keyBytes, clockBefore.epoch);
    if (update.length === 0 && !isContested) return undefined;

    const unknownColumns = unreplacedUnknownColumns(table, values, current.unknownColumns);
    const app = rows.appOf(key, current.values);
    return {
      rows,
      key,
      keyBytes,
      before: clockBefore,
      values,
      unknownColumns,
      epoch: clockBefore.epoch, // The ownership rules raise it afterwards.
      hlc: undefined,
      hasTombstone: false,
      state: encodeState(table, values, unknownColumns),
      appBefore: app,
      ownerBefore: rows.ownerOf(current.values),
      todo: { update },
      ...(isClaim ? { isClaim } : {}),
    };
  }
}

function tableWithOwners({ table: name }: Handoff, tables: ReadonlyMap<string, TableRows>): TableRows {
  const rows = tableNamed(name, tables);
  if (rows.hasOwners) return rows;
  throw new AppError("bad-request", `rows of ${name} have no owner`, {
    hint: "Name the owner's column above the table: -- @owner COLUMN.",
  });
}

/** Returns the key's values in key order. The request may give them as a list or by column name. */
function requestedKey({ table, key }: Handoff, columns: readonly string[]): SqlValue[] {
  const keyAsList = Array.isArray(key) ? (key as readonly SqlValue[]) : undefined;
  const keyByColumn = key as Readonly<Record<string, SqlValue>>;
  const size = keyAsList?.length ?? Object.keys(keyByColumn).length;
  const values = columns.map((column, i) => {
    if (keyAsList !== undefined) return keyAsList[i] ?? null;
    return Object.hasOwn(keyByColumn, column) ? (keyByColumn[column] ?? null) : null;
  });
  if (size !== columns.length || values.includes(null)) {
    throw new AppError("bad-request", `the key of ${table} is (${columns.join(", ")})`, {
      hint: "Give all of its values, in that order or by column.",
    });
  }
  assertKeyText(values);
  return values;
}
