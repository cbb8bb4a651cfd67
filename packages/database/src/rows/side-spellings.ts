/** Finds and changes the spelling of a key in the side tables, which SQLite can only search by the key's bytes. */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import { hasOtherSpellings, isSameSpelling, type KeyShape, type SpelledKey, spellingsOf } from "./key-spellings.ts";
import { decodeKey, encodeKey } from "./row-codec.ts";

/** The side tables that hold a state of a row. */
const STATE_TABLES = ["_patina_aside", "_patina_tombstones"];
/** The side tables that only add to such a state, or to a row in its own table. */
const DETAIL_TABLES = ["_patina_extras", "_patina_marks", "_patina_fenced", "_patina_doubtful"];

const NEXT_KEYS = STATE_TABLES.map(
  (side) =>
    new SharedStatement(`SELECT key FROM ${side} WHERE tbl = ? AND key >= ? ORDER BY key LIMIT 1`, (it) => it.pluck()),
);
const RESPELL = [...STATE_TABLES, ...DETAIL_TABLES].map(
  (side) => new SharedStatement(`UPDATE OR REPLACE ${side} SET key = ? WHERE tbl = ? AND key = ?`),
);

/** The spelling of the key's tombstone or unknown row. Undefined if it has neither, or has only one spelling. */
export function sideSpelling(
  db: Database,
  name: string,
  table: KeyShape,
  key: readonly SqlValue[],
): SpelledKey | undefined {
  if (!hasOtherSpellings(key, table)) return undefined;
  for (const statement of NEXT_KEYS) {
    const nextKey = (from: Uint8Array) => statement.on(db).get(name, from) as Buffer | undefined;
    const keyBytes = findSpelling(key, table, nextKey);
    if (keyBytes !== undefined) return { key: decodeKey(keyBytes, keyBytes.length), keyBytes };
  }
  return undefined;
}

/**
 * A key of 40 numbers has 2^40 spellings. They are therefore extended one column at a time, and only as long as a
 * stored key begins with them, which normally takes two lookups for each column.
 */
function findSpelling(
  key: readonly SqlValue[],
  table: KeyShape,
  nextKey: (from: Uint8Array) => Uint8Array | undefined,
): Uint8Array | undefined {
  let prefixes: Uint8Array[] = [new Uint8Array()];
  for (const [i, value] of key.entries()) {
    const endings = spellingsOf(value, table?.keyAffinities[i]).map((spelling) => encodeKey([spelling]));
    const isWholeKey = i === key.length - 1;
    prefixes = prefixes
      .flatMap((prefix) => endings.map((ending) => Buffer.concat([prefix, ending])))
      .filter((prefix) => {
        const next = nextKey(prefix);
        return next !== undefined && isSameSpelling(isWholeKey ? next : next.subarray(0, prefix.length), prefix);
      });
  }
  return prefixes[0];
}

/** Moves all that the side tables have about a key to another spelling. No hash is adjusted. */
export function respellSideData(db: Database, table: string, from: Uint8Array, to: Uint8Array): void {
  for (const statement of RESPELL) statement.on(db).run(to, table, from);
}
