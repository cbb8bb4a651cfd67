/**
 * Reads rows from a running cluster with their exact values and timestamps, so that an undo or a replay can compare
 * them with an earlier state. It also reads the internal tables about machine moves and registrars. Everything goes
 * through ordinary SQL queries to an agent's API, so it never blocks the agent's writes.
 */
import { errorOf, type PatinaClient } from "@patina/api";
import { AppError, type SqlValue, valueToJson } from "@patina/base";
import { encodeKey, quoteName, rowsTable, type TableSchema } from "@patina/database";
import type { Present } from "@patina/backup";

export type Key = readonly SqlValue[];

/** A range of primary keys, which excludes `after` and includes `upTo`. A missing bound is unlimited. */
export interface KeyRange {
  readonly after?: Key | undefined;
  readonly upTo?: Key | undefined;
}

const QUERY_SECONDS_MAX = 120;
/** The hashes of this many rows take 400 KB as text. */
const KEYS_PER_PAGE = 20_000;
const HASH = "coalesce(_patina_hash, 0)";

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
    const lastKeyClause = `ORDER BY ${key.join()} LIMIT 1 OFFSET ${KEYS_PER_PAGE - 1}`;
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

/** Builds `table WHERE …` for a range of keys. `paramsOf` supplies the values of its placeholders. */
function rowsIn(table: TableSchema, { after, upTo }: KeyRange): string {
  const key = table.key.map(quoteName).join();
  const values = table.key.map(() => "?").join();
  const ends = [after && `(${key}) > (${values})`, upTo && `(${key}) <= (${values})`];
  return `${tableWithTimestamps(table)} WHERE ${ends.map((end) => end ?? "1").join(" AND ")}`;
}

function paramsOf({ after = [], upTo = [] }: KeyRange): Key {
  return [...after, ...upTo];
}

/**
 * Reads the present state of each key's row, in the order of `keys`. A deleted row has a timestamp but no values, until
 * its tombstone is purged.
 */
export async function presentRows(client: PatinaClient, table: TableSchema, keys: readonly Key[]): Promise<Present[]> {
  const present = keys.map((): Present => ({ values: undefined, stamp: undefined }));
  // The keys are joined as a VALUES list, whose columns SQLite names `column1`, `column2` and so on. `column1` is the
  // position in `keys`, and the rest are the key's parts.
  const keyTuples = keys.map((key, i) => `(${i},${key.map(() => "?").join()})`);
  const matches = table.key.map((name, i) => `t.${quoteName(name)} = k.column${i + 2}`).join(" AND ");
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

async function tombstonesOf(client: PatinaClient, table: TableSchema, keys: readonly Key[]): Promise<SqlValue[][]> {
  const keyTuples = keys.map((key, i) => `(${i},x'${Buffer.from(encodeKey(key)).toString("hex")}')`);
  const from = `(VALUES ${keyTuples.join()}) CROSS JOIN _patina_tombstones ON tbl = ? AND key = column2`;
  return select(client, ["column1", "hlc", "epoch"], from, [table.name]);
}

/** The notes about a table's machines that moved between regions, by id. */
export async function moveNotes(client: PatinaClient, table: TableSchema): Promise<Map<string, string>> {
  return new Map((await selectMoves(client, ["id", "note"], "WHERE tbl = ?", [table.name])) as [string, string][]);
}

/** When each machine's move note was written, in Unix milliseconds. */
export async function moveTimes(client: PatinaClient, table: TableSchema): Promise<Map<string, number>> {
  const rows = await selectMoves(client, ["id", "at"], "WHERE tbl = ?", [table.name]);
  return new Map(rows.map(([id, at]) => [String(id), Number(at)]));
}

/** When a machine last moved from or to this region, in Unix ms; 0 if none ever did. */
export async function lastMoveMs(client: PatinaClient): Promise<number> {
  const [row] = await selectMoves(client, ["at"], "ORDER BY at DESC LIMIT 1", []);
  return Number(row?.[0] ?? 0);
}

async function selectMoves(
  client: PatinaClient,
  columns: readonly string[],
  rest: string,
  params: Key,
): Promise<SqlValue[][]> {
  return selectInternal(client, "_patina_moves", { columns, rest, params });
}

/** The registrars whose leases have not expired. */
export async function runningRegistrars(client: PatinaClient): Promise<[worker: string, source: string][]> {
  const query = { columns: ["worker", "source"], rest: "WHERE lapsed = 0", params: [] };
  return (await selectInternal(client, "_patina_registrars", query)) as [string, string][];
}

/** Queries one of Patina's internal tables. */
async function selectInternal(
  client: PatinaClient,
  table: string,
  { columns, rest, params }: { readonly columns: readonly string[]; readonly rest: string; readonly params: Key },
): Promise<SqlValue[][]> {
  return select(client, columns, `${rowsTable(table)} ${rest}`, params);
}

/**
 * Runs a query, and returns values with their exact SQLite types. JSON cannot distinguish 1 from 1.0, or a large
 * integer from text, so the query prefixes integers with `i` and text with `t`.
 */
export async function select(
  client: PatinaClient,
  columns: readonly string[],
  from: string,
  params: Key,
): Promise<SqlValue[][]> {
  const cells = columns.map(
    (it) => `CASE typeof(${it}) WHEN 'text' THEN 't' || ${it} WHEN 'integer' THEN 'i' || ${it} ELSE ${it} END`,
  );
  const body = [
    `SELECT ${cells.join()} FROM ${from}`,
    params.map((it) => (typeof it === "bigint" ? it : valueToJson(it))),
  ];
  const request = { method: "POST", body, timeoutMs: QUERY_SECONDS_MAX * 1000 } as const;
  const rows: SqlValue[][] = [];
  let isWhole = false;
  for await (const event of client.events(`/v1/queries?timeout=${QUERY_SECONDS_MAX}`, request)) {
    // A row arrives as `[rowNumber, cells]`, and a complete response ends with `eoq` (end of query).
    if (event["row"] !== undefined) rows.push((event["row"] as [number, Cell[]])[1].map(valueOf));
    if (event["error"] !== undefined) throw errorOf({ ...event, detail: event["error"] }, "the query failed");
    isWhole = event["eoq"] !== undefined;
  }
  if (isWhole) return rows;
  throw new AppError("agent-unreachable", `${client.url} broke off in the middle of its answer`, {
    hint: "Nothing was changed. Run the command again.",
  });
}

type Cell = ReturnType<typeof valueToJson>;

function valueOf(cell: Cell): SqlValue {
  if (Array.isArray(cell)) return Buffer.from(cell);
  if (typeof cell !== "string") return cell;
  if (cell.startsWith("t")) return cell.slice(1);
  return cell.startsWith("i") ? BigInt(cell.slice(1)) : Number(cell); // A string without a prefix is an infinity.
}
