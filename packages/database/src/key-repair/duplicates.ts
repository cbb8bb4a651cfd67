/**
 * Leaves one state for each key, the one that replication would keep. For example, a table may have the row 1 although
 * there is a later tombstone for 1.0. The row is then saved and removed.
 */
import { must } from "@patina/base";
import { raiseAppTimestamp } from "../rows/app-high.ts";
import {
  compareStates,
  hasOtherSpellings,
  keyIdentity,
  type SpelledKey,
  type SpelledState,
} from "../rows/key-spellings.ts";
import { deleteOwnershipMark } from "../rows/ownership-marks.ts";
import { rowId } from "../rows/row-codec.ts";
import { otherSpellingOf, type TableRows } from "../rows/rows.ts";
import { respellSideData } from "../rows/side-spellings.ts";
import { encodeState } from "../rows/state-codec.ts";
import { dropTombstone, readTombstone } from "../rows/tombstones.ts";
import { type RepairScope, saveRow, stampOf } from "./repair-record.ts";
import { sideKeys } from "./suspect-tables.ts";

interface StoredState extends SpelledState {
  readonly app: string | undefined;
  readonly discard: () => void;
}

export function discardDuplicates(scope: RepairScope): void {
  const { db, name } = scope;
  // A table has only one row for each key, so every duplicate involves a side table.
  const keys = ["_patina_aside", "_patina_tombstones"].flatMap((side) => sideKeys(db, side, name));
  const suspects = keys.filter(({ key }) => {
    const table = rowsFor(scope, key)?.table;
    return table?.hasCollatedKey === true || hasOtherSpellings(key, table);
  });
  for (const spellings of Map.groupBy(suspects, ({ keyBytes }) => rowId(name, keyIdentity(keyBytes))).values()) {
    const distinct = new Map(spellings.map((it) => [rowId(name, it.keyBytes), it]));
    const inSideTables = [...distinct.values()].flatMap((spelling) => sideStates(scope, spelling));
    const states = [...stateInTable(scope, must(spellings[0], "a spelling")), ...inSideTables];
    const [winner, ...losers] = states.sort((a, b) => compareStates(b, a));
    for (const { app, stamp, discard } of losers) {
      discard();
      // The time of an app's latest change must never decrease.
      if (app !== undefined && app !== winner?.app) raiseAppTimestamp(db, name, app, stamp.hlc);
    }
  }
  tidyDetails(scope);
}

/** A key with a different number of columns belongs to another definition of the table. */
function rowsFor({ rows }: RepairScope, key: SpelledKey["key"]): TableRows | undefined {
  return rows?.table.key.length === key.length ? rows : undefined;
}

function stateInTable(scope: RepairScope, anySpelling: SpelledKey): StoredState[] {
  const rows = rowsFor(scope, anySpelling.key);
  const spelling = rows?.spellingInTable(anySpelling.key);
  if (rows === undefined || spelling === undefined) return [];
  const { key, keyBytes } = spelling;
  const { values, clock, unknownColumns } = must(rows.read(key, keyBytes), "a row just found");
  if (clock === undefined) return [];
  const discard = (): void => {
    saveRow(scope, keyBytes, clock, encodeState(rows.table, values, unknownColumns));
    rows.delete(key);
    scope.unknownData.columns.put(scope.db, scope.name, keyBytes, []);
  };
  return [{ stamp: stampOf(scope, clock), keyBytes, hash: clock.hash, app: rows.appOf(key, values), discard }];
}

function sideStates(scope: RepairScope, { keyBytes }: SpelledKey): StoredState[] {
  const { db, name, unknownData } = scope;
  const states: StoredState[] = [];
  const unknownRow = unknownData.rows.read(db, name, keyBytes);
  if (unknownRow !== undefined) {
    const { clock, state } = unknownRow;
    const discard = (): void => {
      saveRow(scope, keyBytes, clock, state);
      unknownData.rows.drop(db, name, keyBytes);
    };
    states.push({ stamp: stampOf(scope, clock), keyBytes, hash: clock.hash, app: undefined, discard });
  }
  const tombstone = readTombstone(db, name, keyBytes);
  if (tombstone !== undefined) {
    const discard = (): void => dropTombstone(db, name, keyBytes);
    states.push({ stamp: stampOf(scope, tombstone), keyBytes, hash: undefined, app: tombstone.app, discard });
  }
  return states;
}

/** Unknown columns and marks under a losing spelling belong to the lost state. Records of conflicts follow the key. */
function tidyDetails(scope: RepairScope): void {
  const { db, name, unknownData } = scope;
  const strays = (side: string): { from: Uint8Array; to: Uint8Array }[] =>
    sideKeys(db, side, name).flatMap((spelling) => {
      const to = otherSpellingOf(db, name, rowsFor(scope, spelling.key), spelling);
      return to === undefined ? [] : [{ from: spelling.keyBytes, to }];
    });
  for (const { from } of strays("_patina_extras")) unknownData.columns.put(db, name, from, []);
  for (const { from } of strays("_patina_marks")) deleteOwnershipMark(db, name, from);
  for (const side of ["_patina_fenced", "_patina_doubtful"])
    for (const { from, to } of strays(side)) respellSideData(db, name, from, to);
  // A deletion ends a contest.
  db.prepare(
    "DELETE FROM _patina_doubtful WHERE tbl = @name AND key IN (SELECT key FROM _patina_tombstones WHERE tbl = @name)",
  ).run({ name });
}
