/**
 * Makes the rows with ambiguous keys match their hashes again. There are two kinds of damage:
 *
 * - A write under 1.0 has replaced the values of the row 1, and left the key as it was. The row then gets the spelling
 *   that its hash covers, which the log still has.
 * - A write has reached another row through a collation, so that the hash covers no spelling. The row keeps the values
 *   that readers have seen, and gets a new hash. A copy is saved, because a peer may have other values with the same
 *   timestamp, and only one of the two can stay.
 */
import { hasOtherSpellings, isSameSpelling, keyIdentity, type SpelledKey } from "../rows/key-spellings.ts";
import { logPartialVersion } from "../log/log-entries.ts";
import { decodeKeys } from "../log/log-reader.ts";
import { type HashedClock, UNSTAMPED } from "../rows/row-clock.ts";
import { decodeKey, rowHash, rowId } from "../rows/row-codec.ts";
import { eachRow, type TableRows } from "../rows/rows.ts";
import { encodeState } from "../rows/state-codec.ts";
import { type RepairScope, saveRow, stampOf } from "./repair-record.ts";

/** A row in its table or among the unknown rows, and the ways to correct it. */
interface Candidate extends SpelledKey {
  readonly clock: HashedClock;
  /** The row's encoded values, with the unknown columns that are stored under this spelling. */
  stateUnder(keyBytes: Uint8Array): Uint8Array;
  respell(keyBytes: Uint8Array): void;
  setHash(hash: bigint): void;
}

export function rehashRows(scope: RepairScope): void {
  const { db, name, rows } = scope;
  const hashUnder = (row: Candidate, keyBytes: Uint8Array): bigint =>
    rowHash(name, keyBytes, stampOf(scope, row.clock), row.stateUnder(keyBytes));
  const isDamaged = (row: Candidate): boolean => hashUnder(row, row.keyBytes) !== row.clock.hash;
  // The connection cannot write while it iterates, so the damaged rows are collected first.
  const damaged = [...(rows === undefined ? [] : rowsInTable(scope, rows).filter(isDamaged))];
  if (rows?.table.hasCollatedKey === true) saveIntactTwins(scope, rows, damaged);
  const loggedSpellings = spellingsInLog(scope);
  for (const row of [...damaged, ...unknownRows(scope).filter(isDamaged)]) {
    const covered = loggedSpellings(row).find((keyBytes) => hashUnder(row, keyBytes) === row.clock.hash);
    if (covered !== undefined) {
      row.respell(covered);
      continue;
    }
    saveRow(scope, row.keyBytes, row.clock, row.stateUnder(row.keyBytes));
    if (row.clock === UNSTAMPED) {
      // No version has written this row, so it cannot be replicated.
      rows?.delete(row.key);
      continue;
    }
    row.setHash(hashUnder(row, row.keyBytes));
    logPartialVersion(db, row.clock.origin, row.clock.version, [{ table: name, key: row.keyBytes }]);
  }
}

/** The write that reached a damaged row was meant for its twin, whose values on a peer may be wrong, and win the tie. */
function saveIntactTwins(scope: RepairScope, rows: TableRows, damaged: readonly Candidate[]): void {
  const damagedKeys = new Set(damaged.map(({ keyBytes }) => rowId(scope.name, keyBytes)));
  // SQLite's collations ignore case, or trailing spaces.
  const twinsOf = ({ key, clock }: Candidate): string =>
    [clock.origin, clock.version, ...key.map((value) => String(value).toLowerCase().trimEnd())].join("\0");
  const affected = new Set(damaged.map(twinsOf));
  if (affected.size === 0) return;
  const isIntactTwin = (row: Candidate): boolean =>
    affected.has(twinsOf(row)) && !damagedKeys.has(rowId(scope.name, row.keyBytes));
  for (const row of rowsInTable(scope, rows).filter(isIntactTwin).toArray())
    saveRow(scope, row.keyBytes, row.clock, row.stateUnder(row.keyBytes));
}

function* rowsInTable({ db, name, unknownData }: RepairScope, rows: TableRows): Generator<Candidate, void, void> {
  const { table } = rows;
  for (const { key, keyBytes, values, clock = UNSTAMPED } of eachRow(db, table, unknownData.columns)) {
    if (!table.hasCollatedKey && !hasOtherSpellings(key, table)) continue;
    yield {
      key,
      keyBytes,
      clock,
      stateUnder: (spelling) => encodeState(table, values, unknownData.columns.read(db, name, spelling)),
      respell: (spelling) => rows.respell(decodeKey(spelling, spelling.length)),
      setHash: (hash) => rows.setClock(key, { ...clock, hash }),
    };
  }
}

/** A migration may have moved a damaged row out of its table. */
function unknownRows({ db, name, rows, unknownData: { rows: side } }: RepairScope): Candidate[] {
  return side.rows(db, name).flatMap(({ key: keyBytes, row }): Candidate[] => {
    const key = decodeKey(keyBytes, keyBytes.length);
    if (rows?.table.hasCollatedKey !== true && !hasOtherSpellings(key, undefined)) return [];
    const { clock, state } = row;
    const respell = (spelling: Uint8Array): void => {
      side.drop(db, name, keyBytes);
      side.put(db, name, spelling, row);
    };
    const setHash = (hash: bigint): void => side.put(db, name, keyBytes, { clock: { ...clock, hash }, state });
    return [{ key, keyBytes, clock, stateUnder: () => state, respell, setHash }];
  });
}

/** Returns a function that lists the other spellings under which a row's last write has logged its key. */
function spellingsInLog({ db, name }: RepairScope): (row: Candidate) => Uint8Array[] {
  const readEntries = db.prepare("SELECT keys FROM _patina_log WHERE origin = ? AND version = ?").pluck();
  const idOf = (keyBytes: Uint8Array): string => rowId(name, keyIdentity(keyBytes));
  const readVersion = (origin: number, version: number): Map<string, Uint8Array[]> => {
    const logged = (readEntries.all(origin, version) as Buffer[]).flatMap(decodeKeys);
    return Map.groupBy(
      logged.flatMap(({ table, key }) => (table === name ? [key] : [])),
      idOf,
    );
  };
  const versions = new Map<string, Map<string, Uint8Array[]>>();
  return ({ keyBytes, clock: { origin, version } }) => {
    const keysById = versions.get(`${origin}:${version}`) ?? readVersion(origin, version);
    versions.set(`${origin}:${version}`, keysById);
    return keysById.get(idOf(keyBytes))?.filter((spelling) => !isSameSpelling(spelling, keyBytes)) ?? [];
  };
}
