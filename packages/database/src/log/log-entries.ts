/**
 * Writes the change log (`_patina_log`), from which a transaction can be rebuilt for a peer that missed it. An entry
 * lists keys of rows that one version (transaction) of one origin (writer) wrote. A version with many keys has several
 * entries, numbered by `part`.
 *
 *   keys := (table text, count, key bytes…)…
 */
import { ByteWriter } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import type { LoggedKey } from "./log-reader.ts";

/** The approximate size limit of an entry. In a table WITHOUT ROWID, a longer entry would need an overflow page. */
const ENTRY_BYTES_MAX = 400;

/** Part numbers from here upwards are for rows that arrive without the rest of their version. */
const FIRST_EXTRA_PART = 1 << 20;

const LAST_PART = new SharedStatement(
  "SELECT coalesce(max(part), -1) FROM _patina_log WHERE origin = ? AND version = ?",
  (statement) => statement.pluck(),
);
const APPEND = new SharedStatement("INSERT OR REPLACE INTO _patina_log VALUES (?, ?, ?, ?, ?)");
const writer = new ByteWriter(4096);

/** Divides the keys into entries, and numbers them from `firstPart`. */
export function writeEntries(
  db: Database,
  origin: number,
  version: number,
  firstPart: number,
  keys: readonly LoggedKey[],
): void {
  let start = 0;
  for (let part = firstPart; start < keys.length; part++) {
    const end = entryEnd(keys, start);
    writeEntry(db, origin, version, part, keys.slice(start, end));
    start = end;
  }
}

/** These entries get high numbers, because the complete version may still arrive, and must not replace them. */
export function logPartialVersion(db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
  if (keys.length === 0) return;
  const part = Math.max(FIRST_EXTRA_PART, Number(LAST_PART.on(db).get(origin, version)) + 1);
  writeEntries(db, origin, version, part, keys);
}

/** The end of the entry that begins at key `start`. It has at least one key; each costs 1 byte for its length. */
function entryEnd(keys: readonly LoggedKey[], start: number): number {
  let bytes = 0;
  let end = start;
  do bytes += (keys[end++] as LoggedKey).key.length + 1;
  while (end < keys.length && bytes < ENTRY_BYTES_MAX);
  return end;
}

export function writeEntry(
  db: Database,
  origin: number,
  version: number,
  part: number,
  keys: readonly LoggedKey[],
): void {
  APPEND.on(db).run(origin, version, part, keys.length, encodeKeys(keys));
}

/** Encodes the keys of one entry. Consecutive keys of the same table share one copy of the table's name. */
function encodeKeys(keys: readonly LoggedKey[]): Uint8Array {
  writer.reset();
  for (let at = 0; at < keys.length;) {
    const { table } = keys[at] as LoggedKey;
    let end = at + 1;
    while (keys[end]?.table === table) end++;
    writer.text(table).varint(end - at);
    for (; at < end; at++) writer.bytes((keys[at] as LoggedKey).key);
  }
  return writer.done();
}
