/**
 * A column can be dropped and later added again under the same name. To tell its old values from its new ones, members
 * need the time of both events. Each event therefore gets a replicated row, a _record_, such as "dropped 5
 * machines.zone" for a column that schema version 5 dropped. The row's timestamp says when that happened.
 *
 * Records share the table of schema versions, so they borrow its columns: `sql` holds the text, and the primary key
 * `version` holds a hash.
 */
import type { RowWrite } from "@patina/base";
import { hashOf } from "../rows/row-codec.ts";
import { recordText } from "../tables/drop-events.ts";
import { SCHEMAS_TABLE_NAME } from "../tables/schema-history.ts";

/** Only the latest drop of a name matters, so all its drops have the same key, and overwrite each other. */
export function buildDropRecord(name: string, version: number, author: string): RowWrite {
  const key = negativeHashOf(name);
  return { table: SCHEMAS_TABLE_NAME, values: { version: key, sql: recordText("dropped", version, name), author } };
}

/** A column's data counts from its first addition after a drop, so a later addition must get a key of its own. */
export function buildAdditionRecord(name: string, version: number, author: string): RowWrite {
  const key = negativeHashOf(`${name} ${version} ${author}`);
  return { table: SCHEMAS_TABLE_NAME, values: { version: key, sql: recordText("added", version, name), author } };
}

/**
 * The key is negative, so a release that does not know records takes them for very old versions. It has 52 bits, so
 * that every release can read it as a number.
 */
function negativeHashOf(text: string): bigint {
  return -1n - BigInt.asUintN(52, hashOf(Buffer.from(text)));
}
