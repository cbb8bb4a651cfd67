/**
 * Reads an app's machines (instances) from the database in pages, for `/v1/apps/:app/instances` and other callers.
 * Started machines come first, so that a thousand destroyed machines never hide the one that is serving. To get this
 * order, each machine table is split into two groups, started and other rows, which are read in turn. Each page says
 * how many machines follow it, and has a token for the next page.
 */
import { AppError, sizeOfValue, type SqlValue, valueToJson } from "@patina/base";
import { decodeKey, encodeKey, quoteName, type ReplicatedDatabase } from "@patina/database";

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
/** When estimating sizes, strings up to this length are not checked for characters that JSON has to escape. */
const PLAIN_CHARS = 64;

/** Rows of one table that are listed together, in the order of their keys. */
export interface Group {
  readonly table: string;
  readonly columns: readonly string[];
  readonly key: readonly string[];
  readonly where: string;
  readonly isStarted: boolean;
}

/** Where a page begins: in this group, after the row with this key; an empty key stands for the group's first row. */
interface Cursor {
  readonly group: number;
  readonly key: readonly SqlValue[];
}

/** Reads one page of at most `limit` machines. `after` is the `next` token of the previous page. */
export function listInstances(database: ReplicatedDatabase, app: string, limit: number, after?: string): InstancePage {
  const groups = groupsOf(database);
  let cursor: Cursor = after === undefined ? { group: 0, key: [] } : parseCursor(after, groups.length);
  const machines: Instance[] = [];
  const remaining = { rows: limit, bytes: PAGE_BYTES_MAX };
  const isFull = (): boolean => remaining.rows <= 0 || remaining.bytes <= 0;
  for (const [index, group] of groups.entries()) {
    if (index < cursor.group || isFull()) continue;
    const { rows, bytes, lastKey } = readGroup(database, group, app, { from: cursor.key, ...remaining });
    machines.push(...rows);
    remaining.rows -= rows.length;
    remaining.bytes -= bytes;
    cursor = lastKey === undefined ? { group: index + 1, key: [] } : { group: index, key: lastKey };
  }
  const leftOut = isFull() ? countFrom(database, groups, app, cursor) : 0;
  return { machines, leftOut, next: leftOut === 0 ? undefined : tokenOf(cursor) };
}

/**
 * Yields all machines of an app in no particular order, in at least one page. It reads the keys only once, which is
 * cheaper than `listInstances`, where each page sorts and counts all remaining rows. A machine that is added between
 * two pages is left out.
 */
export function* scanInstances(database: ReplicatedDatabase, app: string, pageRows: number): Generator<Instance[]> {
  let page: Instance[] = [];
  for (const table of database.apps.machineTables()) {
    const keyColumns = database.apps.key(table).map(quoteName).join();
    const fromAppRows = appCondition(database, table);
    const keys = database.read(`SELECT ${keyColumns} ${fromAppRows}`, [app]);
    const byKey = `SELECT * FROM ${quoteName(table)} WHERE (${keyColumns}) = (${database.apps
      .key(table)
      .map(() => "?")
      .join()})`;
    for (let first = 0; first < keys.length; first += pageRows) {
      // A page is yielded only when another follows. The last page, which may be empty, is yielded after the loops.
      if (page.length > 0) yield page;
      const rows =
        keys.length <= pageRows
          ? database.read(`SELECT * ${fromAppRows}`, [app])
          : keys.slice(first, first + pageRows).flatMap((key) => database.read(byKey, key));
      const columns = database.columns(table);
      page = rows.map((row) => instanceOf(columns, row));
    }
  }
  yield page;
}

export function instanceOf(columns: readonly string[], row: readonly SqlValue[]): Instance {
  return Object.fromEntries(columns.map((name, i) => [name, valueToJson(row[i] ?? null)]));
}

export function isStarted(row: Instance): boolean {
  return !(STATE in row) || row[STATE] === STARTED;
}

/**
 * Estimates a row's size in memory or as JSON, whichever is larger. A blob counts eightfold, because it becomes an
 * array of numbers.
 */
export function bytesOf(values: readonly SqlValue[]): number {
  return values.reduce<number>((sum, value) => {
    if (typeof value === "string" && value.length > PLAIN_CHARS) return sum + 16 + JSON.stringify(value).length;
    return sum + 16 + sizeOfValue(value) * (value instanceof Uint8Array ? 8 : 1);
  }, 0);
}

/** The FROM and WHERE clauses that select an app's rows in a table. The app's name is the only parameter. */
export function appCondition(database: Pick<ReplicatedDatabase, "apps">, table: string): string {
  return `FROM ${quoteName(table)} WHERE ${quoteName(database.apps.column(table) ?? "app")} = ?`;
}

/** The groups in listing order: first the started machines of all tables, then the other machines. */
export function groupsOf(database: Pick<ReplicatedDatabase, "apps" | "columns">): Group[] {
  const tables = database.apps
    .machineTables()
    .map((table) => ({ table, columns: database.columns(table), key: database.apps.key(table) }));
  const withState = tables.filter(({ columns }) => columns.includes(STATE));
  return [
    ...withState.map((table) => ({ ...table, where: `${STATE} IS '${STARTED}'`, isStarted: true })),
    ...tables
      .filter((table) => !withState.includes(table))
      .map((table) => ({ ...table, where: "TRUE", isStarted: true })),
    ...withState.map((table) => ({ ...table, where: `${STATE} IS NOT '${STARTED}'`, isStarted: false })),
  ];
}

/**
 * Reads a group's rows after the key `from`. `lastKey` is undefined if no rows remain. Most apps fit into one page, so
 * it first reads without sorting, and sorts only if the page overflows.
 */
function readGroup(
  database: ReplicatedDatabase,
  group: Group,
  app: string,
  { from, ...remaining }: { readonly from: readonly SqlValue[]; readonly rows: number; readonly bytes: number },
): { readonly rows: Instance[]; readonly bytes: number; readonly lastKey: readonly SqlValue[] | undefined } {
  const { sql, params } = condition(database, group, app, from);
  const { table, key, columns } = group;
  const fillPage = (found: Iterable<readonly SqlValue[]>) => {
    const page = { rows: [] as Instance[], bytes: 0, lastKey: undefined as readonly SqlValue[] | undefined };
    for (const row of found) {
      if (page.rows.length >= remaining.rows || page.bytes >= remaining.bytes) return page;
      page.rows.push(instanceOf(columns, row));
      page.bytes += bytesOf(row);
      page.lastKey = key.map((name) => row[columns.indexOf(name)] ?? null);
    }
    return { ...page, lastKey: undefined };
  };
  const unsorted = fillPage(database.rows(`SELECT * ${sql}`, params));
  if (unsorted.lastKey === undefined) return unsorted;
  // Only the keys are sorted, since the rows may be large. One extra key shows whether any rows remain.
  const keyColumns = key.map(quoteName);
  const keys = database.read(`SELECT ${keyColumns.join()} ${sql} ORDER BY ${keyColumns.join()} ${LIMIT}`, [
    ...params,
    BigInt(remaining.rows + 1),
  ]);
  const byKey = `SELECT * FROM ${quoteName(table)} WHERE (${keyColumns.join()}) = (${keyColumns.map(() => "?").join()})`;
  function* inOrder(): Iterable<readonly SqlValue[]> {
    for (const values of keys) yield* database.read(byKey, values);
  }
  return fillPage(inOrder());
}

function countFrom(database: ReplicatedDatabase, groups: readonly Group[], app: string, cursor: Cursor): number {
  return groups.reduce((count, group, index) => {
    if (index < cursor.group) return count;
    const { sql, params } = condition(database, group, app, index === cursor.group ? cursor.key : []);
    return count + Number(database.read(`SELECT count(*) ${sql}`, params)[0]?.[0] ?? 0);
  }, 0);
}

function condition(
  database: ReplicatedDatabase,
  { table, key, where }: Group,
  app: string,
  from: readonly SqlValue[],
): { readonly sql: string; readonly params: SqlValue[] } {
  const after =
    from.length === 0 ? "" : ` AND (${key.map(quoteName).join(", ")}) > (${from.map(() => "?").join(", ")})`;
  return { sql: `${appCondition(database, table)} AND ${where}${after}`, params: [app, ...from] };
}

function tokenOf({ group, key }: Cursor): string {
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
