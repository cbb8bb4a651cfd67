/**
 * Reads an old database, the _source_, whose tables are being copied into a new one. All reads are plain SQL queries
 * through a `Select` function, so the source can be a file or a running agent of any release.
 */
import type { SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { keyOrder, keyRange } from "./rows/key-sql.ts";
import { quoteName } from "./sql/tokens.ts";

const ROWS_PER_QUERY = 2000;

/** Runs `SELECT columns FROM from`, and returns exact values, with integers as bigints. */
export type Select = (columns: readonly string[], from: string, params: readonly SqlValue[]) => Promise<SqlValue[][]>;

/** Returns a `Select` that opens the database file at `path` for each query. */
export function selectIn(path: string): Select {
  return async (...query) => withSelect(path, async (select) => select(...query));
}

/** Gives `use` a `Select` whose queries share one connection. The first query opens it. */
export async function withSelect<T>(path: string, use: (select: Select) => Promise<T>): Promise<T> {
  let db: Database | undefined;
  try {
    return await use(async (columns, from, params) => {
      db ??= new Database(path, { fileMustExist: true });
      const query = db.prepare(`SELECT ${columns.join()} FROM ${from}`);
      return query
        .raw()
        .safeIntegers(true)
        .all(...params) as SqlValue[][];
    });
  } finally {
    db?.close();
  }
}

/** The text of the schema that the source uses. */
export async function schemaAt(select: Select): Promise<string> {
  const [row] = await select(["value"], "_patina_meta WHERE key = 'schema'", []);
  return String(row?.[0] ?? "");
}

interface PagedQuery {
  readonly from: string;
  /** The names of the key columns, without quotes. */
  readonly key: readonly string[];
  readonly columns: readonly string[];
  readonly where?: string;
}

const ANY_ROW = "1";

/** Reads a table page by page, in key order. Each row has the key columns first, followed by `columns`. */
export async function* readPages(select: Select, query: PagedQuery): AsyncGenerator<SqlValue[][]> {
  const { from, key, columns, where = ANY_ROW } = query;
  let lastKey: SqlValue[] = [];
  for (;;) {
    const isFirstPage = lastKey.length === 0;
    // A later page continues after the last key read, as in `(tbl,key) > (?,?)`.
    const range = isFirstPage ? ANY_ROW : keyRange(key, ">");
    const fromClause = `${from} WHERE ${where} AND ${range} ORDER BY ${keyOrder(key)} LIMIT ${ROWS_PER_QUERY}`;
    const rows = await select([...key.map(quoteName), ...columns], fromClause, lastKey);
    yield rows;
    const lastRowOfFullPage = rows[ROWS_PER_QUERY - 1];
    if (lastRowOfFullPage === undefined) return;
    lastKey = lastRowOfFullPage.slice(0, key.length);
  }
}
