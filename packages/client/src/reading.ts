/**
 * Implements the client's one-off reads of rows: a SQL query, and a lookup by key. Unless `acceptBehind` is set, each
 * request requires an agent that has caught up with its cluster, because an agent that has just started may lack rows.
 */
import { type Answer, call, type ClientSettings } from "./calls.ts";
import { errorOf, PatinaError } from "./patina-error.ts";
import { keyQueryOf, type Statement } from "./values.ts";

interface QueryEvent {
  readonly columns?: string[];
  /** The row's number and its values. */
  readonly row?: [number, unknown[]];
  /** Marks the end of the query's rows. */
  readonly eoq?: object;
  readonly error?: string;
  readonly code?: string;
  readonly hint?: string;
}

export async function query<Row>(settings: ClientSettings, statement: Statement): Promise<Row[]> {
  const headers = caughtUpHeaders(settings);
  return call(settings, { path: "/v1/queries", method: "POST", body: statement, headers, read: rowsIn<Row> });
}

function rowsIn<Row>(answer: Answer): Row[] {
  const { columns, rows } = resultIn(answer);
  return rows.map((cells) => objectOf<Row>(columns, cells));
}

/** Parses a query's response. Throws if it ends with an error, or is truncated. */
export function resultIn({ text }: Answer): { columns: string[]; rows: unknown[][] } {
  const result = { columns: [] as string[], rows: [] as unknown[][] };
  // Ignore an unterminated last line, because a proxy may cut a response short without any error.
  for (const line of text.split("\n").slice(0, -1)) {
    const { error, code = "sql-error", hint, ...event } = JSON.parse(line) as QueryEvent;
    if (error !== undefined) throw new PatinaError(code, error, { status: code === "not-ready" ? 503 : 400, hint });
    if (event.columns !== undefined) result.columns = event.columns;
    if (event.row !== undefined) result.rows.push(event.row[1]);
    if (event.eoq !== undefined) return result;
  }
  throw new Error("its answer ends before the last row");
}

export async function getRow<Row>(
  settings: ClientSettings,
  path: string,
  key: object,
): Promise<{ readonly row: Row; readonly tag: string | undefined } | undefined> {
  return call(settings, {
    path: `${path}?${keyQueryOf(key)}`,
    headers: caughtUpHeaders(settings),
    // A missing row is a normal result. `read` tells it from other causes of a 404 by the error code.
    accept: [404],
    read: ({ status, headers, text }) => {
      if (status !== 404) return { row: JSON.parse(text) as Row, tag: headers.get("etag") ?? undefined };
      const error = errorOf(status, text);
      if (error.code === "row-absent") return undefined;
      throw error;
    },
  });
}

export function caughtUpHeaders({ acceptBehind }: ClientSettings): Readonly<Record<string, string>> {
  return { "patina-caught-up": acceptBehind ? "optional" : "required" };
}

export function objectOf<T>(columns: readonly string[], cells: readonly unknown[]): T {
  return Object.fromEntries(columns.map((column, i) => [column, cells[i]])) as T;
}
