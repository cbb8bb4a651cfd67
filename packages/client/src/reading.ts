/** Reads rows: by a query, by a live query, or by their key. */
import type { Ask } from "./agents.js";
import { type Answer, call } from "./calls.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { type LiveEvent, LiveRows, objectOf } from "./rows.js";
import { follow, type Follower } from "./streams.js";
import { keyQueryOf, type Statement } from "./values.js";

export interface Reader extends Follower {
  readonly acceptBehind: boolean;
}

interface QueryEvent {
  readonly columns?: string[];
  readonly row?: [number, unknown[]];
  readonly eoq?: object;
  readonly error?: string;
  readonly code?: string;
  readonly hint?: string;
}

/** Errors that end a stream, after which the next request either continues or is refused for good. */
const PASSING = ["not-ready", "internal", "subscription-unknown"];

export async function query<Row>(reader: Reader, statement: Statement): Promise<Row[]> {
  const headers = headersOf(reader);
  return call(reader, { path: "/v1/queries", method: "POST", body: statement, headers, read: rowsIn<Row> });
}

function rowsIn<Row>(answer: Answer): Row[] {
  const { columns, rows } = resultIn(answer);
  return rows.map((cells) => objectOf<Row>(columns, cells));
}

/** Throws the error of the last line, and fails for a result that is not whole. */
export function resultIn({ text }: Answer): { columns: string[]; rows: unknown[][] } {
  const result = { columns: [] as string[], rows: [] as unknown[][] };
  // A proxy may end an answer tidily in the middle of a line.
  for (const line of text.split("\n").slice(0, -1)) {
    const { error, code = "sql-error", hint, ...event } = JSON.parse(line) as QueryEvent;
    if (error !== undefined) throw new PatinaError(code, error, { status: code === "not-ready" ? 503 : 400, hint });
    if (event.columns !== undefined) result.columns = event.columns;
    if (event.row !== undefined) result.rows.push(event.row[1]);
    if (event.eoq !== undefined) return result;
  }
  throw new Error("its answer ends before the last row");
}

/** Continues after the last change that it has seen. If the agent no longer knows that, it starts over. */
export async function* live<Row>(reader: Reader, statement: Statement): AsyncGenerator<Row[], void, void> {
  const [rows, headers] = [new LiveRows(), headersOf(reader)];
  const opened: { id?: string | undefined; isMarked?: boolean } = {};
  const next = (): Ask => {
    const isKnown = opened.id !== undefined && rows.lastChange > 0;
    if (isKnown) return { path: `/v1/subscriptions/${opened.id}?marks=true&from=${rows.lastChange}`, headers };
    return { path: "/v1/subscriptions?marks=true&ordered=true", method: "POST", body: statement, headers };
  };
  const onOpen = (answered: Headers): void => {
    const id = answered.get("corro-query-id") ?? undefined;
    if (id !== opened.id) rows.lastChange = 0; // The numbers of another query mean nothing in this one.
    Object.assign(opened, { id, isMarked: answered.has("patina-marks") });
  };
  const isMended = ({ code }: PatinaError): boolean => {
    const isForgotten = code === "subscription-unknown" && opened.id !== undefined;
    if (isForgotten) opened.id = undefined;
    return isForgotten;
  };
  for await (const events of follow(reader, { next, onOpen, isMended, read: (all) => all as LiveEvent[] })) {
    // Agents of earlier releases send no marks.
    const last = opened.isMarked === true ? events.findLastIndex((event) => "mark" in event) : events.length - 1;
    for (const [at, event] of events.entries()) {
      rows.take(event);
      if (at === last && rows.takeNews()) yield rows.objects<Row>();
      if ("error" in event) throwIfLasting(event);
    }
  }
}

function throwIfLasting({ code = "sql-error", error, hint }: Extract<LiveEvent, { error: string }>): void {
  if (!PASSING.includes(code) && !error.startsWith("lagged")) throw new PatinaError(code, error, { status: 400, hint });
}

export async function getRow<Row>(
  reader: Reader,
  path: string,
  key: object,
): Promise<{ readonly row: Row; readonly tag: string | undefined } | undefined> {
  return call(reader, {
    path: `${path}?${keyQueryOf(key)}`,
    headers: headersOf(reader),
    accept: [404],
    read: ({ status, headers, text }) => {
      if (status !== 404) return { row: JSON.parse(text) as Row, tag: headers.get("etag") ?? undefined };
      const error = errorOf(status, text);
      if (error.code === "row-absent") return undefined;
      throw error;
    },
  });
}

function headersOf({ acceptBehind }: Reader): Readonly<Record<string, string>> {
  return acceptBehind ? {} : { "patina-caught-up": "required" };
}
