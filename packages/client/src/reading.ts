/**
 * Implements the client's three ways of reading rows: a single SQL query, a live query that yields its result after
 * every change, and a lookup by key. Unless `acceptBehind` is set, each request requires an agent that has caught up
 * with its cluster.
 */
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
  /** The row's number and its values. */
  readonly row?: [number, unknown[]];
  /** Marks the end of the query's rows. */
  readonly eoq?: object;
  readonly error?: string;
  readonly code?: string;
  readonly hint?: string;
}

/** A live query reconnects after these errors. The next request then either continues it, or fails permanently. */
const TRANSIENT_CODES = ["not-ready", "internal", "subscription-unknown"];

export async function query<Row>(reader: Reader, statement: Statement): Promise<Row[]> {
  const headers = headersOf(reader);
  return call(reader, { path: "/v1/queries", method: "POST", body: statement, headers, read: rowsIn<Row> });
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

/**
 * Runs a live query. After a disconnect, it resumes from the last change, or starts over if the agent no longer knows
 * the query.
 */
export async function* live<Row>(reader: Reader, statement: Statement): AsyncGenerator<Row[], void, void> {
  const rows = new LiveRows();
  const headers = headersOf(reader);
  // The query's id at the agent, and whether that agent sends `mark` events. Each new connection sets both.
  const subscription: { id?: string | undefined; isMarked?: boolean } = {};
  const next = (): Ask => {
    const canResume = subscription.id !== undefined && rows.lastChange > 0;
    if (canResume) return { path: `/v1/subscriptions/${subscription.id}?marks=true&from=${rows.lastChange}`, headers };
    return { path: "/v1/subscriptions?marks=true&ordered=true", method: "POST", body: statement, headers };
  };
  const onOpen = (responseHeaders: Headers): void => {
    const id = responseHeaders.get("corro-query-id") ?? undefined;
    if (id !== subscription.id) rows.lastChange = 0; // Change numbers are valid only within one query.
    Object.assign(subscription, { id, isMarked: responseHeaders.has("patina-marks") });
  };
  // If the agent has forgotten the query, clearing its id makes the next request start it again there.
  const canRetrySameAgent = ({ code }: PatinaError): boolean => {
    const isForgotten = code === "subscription-unknown" && subscription.id !== undefined;
    if (isForgotten) subscription.id = undefined;
    return isForgotten;
  };
  for await (const events of follow(reader, {
    next,
    onOpen,
    isMended: canRetrySameAgent,
    read: (batch) => batch as LiveEvent[],
  })) {
    // Yield at the last `mark` event, where no transaction is half applied. Agents of earlier releases send no marks.
    const yieldAt =
      subscription.isMarked === true ? events.findLastIndex((event) => "mark" in event) : events.length - 1;
    for (const [at, event] of events.entries()) {
      rows.take(event);
      // `takeNews` is true if the rows are complete, and differ from those that were last yielded.
      if (at === yieldAt && rows.takeNews()) yield rows.objects<Row>();
      if ("error" in event) throwIfPermanent(event);
    }
  }
}

function throwIfPermanent({ code = "sql-error", error, hint }: Extract<LiveEvent, { error: string }>): void {
  // `lagged` means that this client has fallen too far behind, which reconnecting fixes.
  if (!TRANSIENT_CODES.includes(code) && !error.startsWith("lagged"))
    throw new PatinaError(code, error, { status: 400, hint });
}

export async function getRow<Row>(
  reader: Reader,
  path: string,
  key: object,
): Promise<{ readonly row: Row; readonly tag: string | undefined } | undefined> {
  return call(reader, {
    path: `${path}?${keyQueryOf(key)}`,
    headers: headersOf(reader),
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

function headersOf({ acceptBehind }: Reader): Readonly<Record<string, string>> {
  return acceptBehind ? {} : { "patina-caught-up": "required" };
}
