/**
 * Downloads the hashes of a running region's rows, so that `patina region undo` can find the changed rows without
 * downloading whole tables. Each row stores its hash in `_patina_hash`. `hashPages` fetches the hashes for one range of
 * primary keys at a time, and `keysWithHashes` then looks up the keys of the few hashes that the checkpoint lacks.
 */
import { type PatinaClient } from "@patina/api/client";
import type { SqlValue } from "@patina/base";
import { type TableSchema, keyOrder, keyRange, quoteName } from "@patina/database";
import { select } from "./exact-query.ts";
import { type Key, tableWithTimestamps } from "./live-rows.ts";

/** A range of primary keys, which excludes `after` and includes `upTo`. A missing bound is unlimited. */
export interface KeyRange {
  readonly after?: Key | undefined;
  readonly upTo?: Key | undefined;
}

/** The hashes of this many rows take 400 KB as text. */
const KEYS_PER_PAGE = 20_000;
/** A row that was written directly to the SQLite file has no hash. */
const HASH = "coalesce(_patina_hash, 0)";

/** The hashes of the rows that match `where`, as one JSON array for each range of keys. */
export async function* hashPages(
  client: PatinaClient,
  table: TableSchema,
  where: string,
): AsyncGenerator<{ readonly range: KeyRange; readonly hashes: string }> {
  const key = table.key.map(quoteName);
  let after: Key | undefined;
  do {
    // Find the page's last key. If less than a full page remains, `upTo` is undefined, and the range is open-ended.
    const lastKeyClause = `ORDER BY ${keyOrder(table.key)} LIMIT 1 OFFSET ${KEYS_PER_PAGE - 1}`;
    const [upTo] = await select(client, key, `${rowsIn(table, { after })} AND ${where} ${lastKeyClause}`, after ?? []);
    const range = { after, upTo };
    const hashesQuery = `(SELECT json_group_array(${HASH}) AS hashes FROM ${rowsIn(table, range)} AND ${where})`;
    const [[hashes] = []] = await select(client, ["hashes"], hashesQuery, paramsOf(range));
    yield { range, hashes: String(hashes) };
    after = upTo;
  } while (after !== undefined);
}

/** Returns the keys of the rows in `range` whose hash is in `hashes`, a JSON array. */
export async function keysWithHashes(
  client: PatinaClient,
  table: TableSchema,
  range: KeyRange,
  hashes: string,
): Promise<SqlValue[][]> {
  const from = `${rowsIn(table, range)} AND ${HASH} IN (SELECT value FROM json_each(?))`;
  return select(client, table.key.map(quoteName), from, [...paramsOf(range), hashes]);
}

/** Builds, for example, `machines WHERE (id) > (?) AND (id) <= (?)`. `paramsOf` supplies the placeholders' values. */
function rowsIn(table: TableSchema, { after, upTo }: KeyRange): string {
  const lowerBound = after === undefined ? "1" : keyRange(table.key, ">");
  const upperBound = upTo === undefined ? "1" : keyRange(table.key, "<=");
  return `${tableWithTimestamps(table)} WHERE ${lowerBound} AND ${upperBound}`;
}

function paramsOf({ after = [], upTo = [] }: KeyRange): Key {
  return [...after, ...upTo];
}
