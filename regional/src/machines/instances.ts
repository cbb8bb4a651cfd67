/**
 * Reads an app's machines (instances) from the database in pages, for `/v1/apps/:app/instances` and other callers.
 * Started machines come first, so that a thousand destroyed machines never hide the one that is serving. To get this
 * order, each machine table is split into two groups, started and other rows, which are read in turn. Each page says
 * how many machines follow it, and has a token for the next page.
 */
import { AppError, sizeOfValue, type SqlValue, valueToJson } from "@patina/base";
import {
  decodeKey,
  encodeKey,
  keyEquals,
  keyOrder,
  keyRange,
  quoteName,
  type ReplicatedDatabase,
} from "@patina/database";

export type Instance = Readonly<Record<string, unknown>>;

export interface InstancePage {
  readonly machines: readonly Instance[];
  /** The number of machines after this page. */
  readonly leftOut: number;
  /** Where the next page begins; undefined after the last one. */
  readonly next: string | undefined;
}

/** A machine counts as started if this column has the value `STARTED`, or if its table has no such column. */
export const STATE = "state";
const STARTED = "started";
/** The `+ 0` matters: with a bare parameter as the limit, SQLite recompiles the statement on every run. */
const LIMIT = "LIMIT ? + 0";
/** A page ends with the first row that takes it to this size. */
const PAGE_BYTES_MAX = 8 << 20;
/** Room for any value that decides a machine's health or endpoint, such as its tags. */
export const NEEDED_VALUE_BYTES_MAX = 16 << 10;

/** Rows of one table that are listed together. They are sorted by key only if they overflow the page. */
export interface Group {
  readonly table: string;
  readonly columns: readonly string[];
  readonly key: readonly string[];
  readonly where: string;
  readonly isStarted: boolean;
}

/** A page begins in this group, after the row with this key. Clients see a cursor as an opaque token. */
interface Cursor {
  readonly group: number;
  readonly key: readonly SqlValue[];
}

/** The key of a cursor that points before its group's first row. */
const GROUP_START: readonly SqlValue[] = [];

/** How much more fits into a page. */
interface PageRoom {
  readonly rows: number;
  readonly bytes: number;
}

interface GroupPage {
  readonly rows: Instance[];
  readonly bytes: number;
  /** The key of the last row that fitted. Undefined if no rows remain in the group. */
  readonly resumeAfter: readonly SqlValue[] | undefined;
}

/** Reads one page of at most `limit` machines. `after` is the `next` token of the previous page. */
export function listInstances(database: ReplicatedDatabase, app: string, limit: number, after?: string): InstancePage {
  const groups = groupsOf(database);
  let cursor: Cursor = after === undefined ? { group: 0, key: GROUP_START } : parseCursor(after, groups.length);
  const machines: Instance[] = [];
  const remaining = { rows: limit, bytes: PAGE_BYTES_MAX };
  const isFull = (): boolean => remaining.rows <= 0 || remaining.bytes <= 0;
  for (const [index, group] of groups.entries()) {
    if (index < cursor.group || isFull()) continue;
    const { rows, bytes, resumeAfter } = readGroup(database, group, app, cursor.key, remaining);
    machines.push(...rows);
    remaining.rows -= rows.length;
    remaining.bytes -= bytes;
    cursor = resumeAfter === undefined ? { group: index + 1, key: GROUP_START } : { group: index, key: resumeAfter };
  }
  const leftOut = isFull() ? countRemaining(database, groups, app, cursor) : 0;
  return { machines, leftOut, next: leftOut === 0 ? undefined : encodeCursor(cursor) };
}

/** The groups in listing order: first the started machines of all tables, then the other machines. */
export function groupsOf(database: Pick<ReplicatedDatabase, "apps" | "columns">): Group[] {
  const tables = database.apps
    .machineTables()
    .map((table) => ({ table, columns: database.columns(table), key: database.apps.keyColumns(table) }));
  const withState = tables.filter(({ columns }) => columns.includes(STATE));
  const withoutState = tables.filter((table) => !withState.includes(table));
  return [
    ...withState.map((table) => ({ ...table, where: `${STATE} IS '${STARTED}'`, isStarted: true })),
    ...withoutState.map((table) => ({ ...table, where: "TRUE", isStarted: true })),
    ...withState.map((table) => ({ ...table, where: `${STATE} IS NOT '${STARTED}'`, isStarted: false })),
  ];
}

/** Most apps fit into one page, so this first reads without sorting, and sorts only if the page overflows. */
function readGroup(
  database: ReplicatedDatabase,
  group: Group,
  app: string,
  afterKey: readonly SqlValue[],
  room: PageRoom,
): GroupPage {
  const { sql, params } = clausesForRowsAfter(database, group, app, afterKey);
  const unsorted = fillPage(group, database.rows(`SELECT * ${sql}`, params), room);
  const hasReadWholeGroup = unsorted.resumeAfter === undefined;
  if (hasReadWholeGroup) return unsorted;
  // The next page resumes after a key, so this page has to be read again in key order.
  // Only the keys are sorted, since the rows may be large. One extra key shows whether any rows remain.
  const keyColumns = group.key.map(quoteName).join();
  const keysSql = `SELECT ${keyColumns} ${sql} ORDER BY ${keyOrder(group.key)} ${LIMIT}`;
  const keys = database.read(keysSql, [...params, BigInt(room.rows + 1)]);
  const rowByKeySql = selectByKey(group.table, group.key);
  function* inOrder(): Iterable<readonly SqlValue[]> {
    for (const values of keys) yield* database.read(rowByKeySql, values);
  }
  return fillPage(group, inOrder(), room);
}

/** For example: `FROM "machines" WHERE "app" = ? AND state IS 'started' AND ("id") > (?)`. */
function clausesForRowsAfter(
  database: ReplicatedDatabase,
  { table, key, where }: Group,
  app: string,
  from: readonly SqlValue[],
): { readonly sql: string; readonly params: SqlValue[] } {
  const after = from.length === 0 ? "" : ` AND ${keyRange(key, ">")}`;
  return { sql: `${fromWhereAppSql(database, table)} AND ${where}${after}`, params: [app, ...from] };
}

/** The app's name is the only parameter of the returned SQL. */
export function fromWhereAppSql(database: Pick<ReplicatedDatabase, "apps">, table: string): string {
  return `FROM ${quoteName(table)} WHERE ${quoteName(database.apps.appColumn(table) ?? "app")} = ?`;
}

function fillPage({ key, columns }: Group, candidates: Iterable<readonly SqlValue[]>, room: PageRoom): GroupPage {
  const rows: Instance[] = [];
  let bytes = 0;
  let lastKey: readonly SqlValue[] | undefined;
  for (const row of candidates) {
    if (rows.length >= room.rows || bytes >= room.bytes) return { rows, bytes, resumeAfter: lastKey };
    rows.push(instanceOf(columns, row));
    bytes += estimateRowBytes(row);
    lastKey = key.map((name) => row[columns.indexOf(name)] ?? null);
  }
  return { rows, bytes, resumeAfter: undefined };
}

/** Reads one machine without its long values. Undefined if there is no such row. */
export function readInstance(
  database: ReplicatedDatabase,
  table: string,
  key: readonly SqlValue[],
): Instance | undefined {
  const columns = database.columns(table);
  const [row] = database.read(selectByKey(table, database.apps.keyColumns(table), withoutLongValues(columns)), key);
  return row && instanceOf(columns, row);
}

function selectByKey(table: string, key: readonly string[], selected = "*"): string {
  return `SELECT ${selected} FROM ${quoteName(table)} WHERE ${keyEquals(key)}`;
}

function countRemaining(database: ReplicatedDatabase, groups: readonly Group[], app: string, cursor: Cursor): number {
  return groups.reduce((count, group, index) => {
    if (index < cursor.group) return count;
    const { sql, params } = clausesForRowsAfter(
      database,
      group,
      app,
      index === cursor.group ? cursor.key : GROUP_START,
    );
    return count + Number(database.read(`SELECT count(*) ${sql}`, params)[0]?.[0] ?? 0);
  }, 0);
}

function encodeCursor({ group, key }: Cursor): string {
  return Buffer.from(encodeKey([BigInt(group), ...key])).toString("base64url");
}

/** Decodes a page token. Throws `bad-request` if it is invalid. */
function parseCursor(token: string, groups: number): Cursor {
  try {
    const bytes = Buffer.from(token, "base64url");
    const [group, ...key] = decodeKey(bytes, bytes.length);
    if (typeof group === "bigint" && group >= 0n && group < BigInt(groups)) return { group: Number(group), key };
  } catch {
    // Reported below.
  }
  throw new AppError("bad-request", "after= is not a valid page token", {
    hint: "Set ?after= to the `next` field of the previous page.",
  });
}

/**
 * Yields all machines of an app without their long values, in no particular order and in at least one page. It reads
 * the keys only once, which is cheaper than `listInstances`, where each page sorts and counts all remaining rows. A
 * machine that is added between two pages is left out.
 */
export function* scanInstances(database: ReplicatedDatabase, app: string, pageRows: number): Generator<Instance[]> {
  let page: Instance[] = [];
  for (const table of database.apps.machineTables()) {
    const keyColumns = database.apps.keyColumns(table).map(quoteName).join();
    const fromAppRows = fromWhereAppSql(database, table);
    const keys = database.read(`SELECT ${keyColumns} ${fromAppRows}`, [app]);
    for (let first = 0; first < keys.length; first += pageRows) {
      // A page is yielded only when another follows. The last page, which may be empty, is yielded after the loops.
      if (page.length > 0) yield page;
      const columns = database.columns(table);
      const selected = withoutLongValues(columns);
      const rowByKeySql = selectByKey(table, database.apps.keyColumns(table), selected);
      const rows =
        keys.length <= pageRows
          ? database.read(`SELECT ${selected} ${fromAppRows}`, [app])
          : keys.slice(first, first + pageRows).flatMap((key) => database.read(rowByKeySql, key));
      page = rows.map((row) => instanceOf(columns, row));
    }
  }
  yield page;
}

/** Selects the columns, with NULL for each long value. SQLite knows a value's length without reading the value. */
export function withoutLongValues(
  columns: readonly string[],
  bytesMaxOf: (column: string) => number = () => NEEDED_VALUE_BYTES_MAX,
): string {
  return columns
    .map((name) => `iif(octet_length(${quoteName(name)}) > ${bytesMaxOf(name)}, NULL, ${quoteName(name)})`)
    .join();
}

export function instanceOf(columns: readonly string[], row: readonly SqlValue[]): Instance {
  return Object.fromEntries(columns.map((name, i) => [name, valueToJson(row[i] ?? null)]));
}

export function isStarted(row: Instance): boolean {
  return !(STATE in row) || row[STATE] === STARTED;
}

const VALUE_OVERHEAD_BYTES = 16;
/** A blob counts eightfold, because it becomes an array of numbers. */
const BLOB_FACTOR = 8;
/** When estimating sizes, strings up to this length are not checked for characters that JSON has to escape. */
const PLAIN_CHARS = 64;

/** Estimates a row's size in memory or as JSON, whichever is larger, for the limits on pages and cached rows. */
export function estimateRowBytes(values: readonly SqlValue[]): number {
  return values.reduce<number>((sum, value) => sum + VALUE_OVERHEAD_BYTES + valueBytes(value), 0);
}

function valueBytes(value: SqlValue): number {
  if (typeof value === "string" && value.length > PLAIN_CHARS) return JSON.stringify(value).length;
  return value instanceof Uint8Array ? sizeOfValue(value) * BLOB_FACTOR : sizeOfValue(value);
}
