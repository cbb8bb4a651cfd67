/** What a program does with Patina: resolve and watch apps, query and follow rows, write objects. */
import { type Ask, Http } from "./http.js";
import { errorOf, PatinaError } from "./patina-error.js";
import { type Placement, placementAfter, type WatchEvent } from "./placement.js";
import { type Cells, type LiveEvent, LiveRows, objectOf } from "./rows.js";

export interface ConnectOptions {
  /** From `patina token create`. */
  readonly token?: string;
  /** For one request at one agent; 10 s if left out. */
  readonly timeoutMs?: number;
  /** Replaces the global `fetch`, for example to use a client certificate. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

export interface ResolveOptions {
  /** A region, or `LATITUDE,LONGITUDE`: nearer regions come first. */
  readonly near?: string;
  /** Accepts an answer that is this many seconds old, which is faster. */
  readonly maxAge?: number;
  readonly signal?: AbortSignal;
}

interface Cancel {
  readonly signal?: AbortSignal;
}

/** The tables of a region, by name, with the types of their rows. */
type Schema = Readonly<Record<string, object>>;

export interface Table<Row> {
  /** Undefined if there is no such object. `tag` is for `ifMatch`. */
  get(key: Partial<Row>): Promise<{ readonly row: Row; readonly tag: string | undefined } | undefined>;
  /** Replaces the whole object. With `ifMatch` it fails with `version-mismatch` if the object has changed since. */
  put(row: Partial<Row>, options?: { readonly ifMatch?: string }): Promise<void>;
  delete(key: Partial<Row>): Promise<void>;
}

export interface Patina<Tables extends Schema> {
  /** Throws a retryable `app-unknown` if no region could say where the app is. */
  resolve(app: string, options?: ResolveOptions): Promise<Placement>;
  /** Yields the whole present placement, now and after every change. Leave the loop to end it. */
  watch(app: string, options?: Cancel): AsyncGenerator<Placement, void, void>;
  /** Runs a SELECT: patina.query`SELECT * FROM machines WHERE app = ${app}`. */
  query<Row = Record<string, unknown>>(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<Row[]>;
  /** Yields all rows of a SELECT in its order, now and after every change. */
  live<Row = Record<string, unknown>>(
    sql: TemplateStringsArray,
    ...values: readonly unknown[]
  ): AsyncGenerator<Row[], void, void>;
  /** Runs one write statement, durably and at most once. Throws `outcome-unknown` if its answer is lost. */
  execute(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<void>;
  table<Name extends keyof Tables & string>(name: Name): Table<Tables[Name]>;
}

const TIMEOUT_MS = 10_000;
/** Errors that end a stream, after which the next request either continues or is refused for good. */
const PASSING = ["not-ready", "internal", "subscription-unknown"];

/** `urls`: agents of one region for its rows, or global ones. When one does not answer, the next one is asked. */
export function connect<Tables extends Schema = Record<string, Record<string, unknown>>>(
  urls: string | readonly string[],
  { token, timeoutMs = TIMEOUT_MS, fetch = globalThis.fetch }: ConnectOptions = {},
): Patina<Tables> {
  const http = new Http({ urls: typeof urls === "string" ? [urls] : urls, token, timeoutMs, fetch });
  return {
    resolve: async (app, options = {}) => resolve(http, app, options),
    watch: (app, { signal } = {}) => watch(http, app, signal),
    query: async (sql, ...values) => query(http, statementOf(sql, values)),
    live: (sql, ...values) => live(http, statementOf(sql, values)),
    execute: async (sql, ...values) => {
      await http.ask({ path: "/v1/transactions", method: "POST", body: [statementOf(sql, values)] });
    },
    table: (name) => tableOf(http, name),
  };
}

async function resolve(http: Http, app: string, { near, maxAge, signal }: ResolveOptions): Promise<Placement> {
  const wanted = {
    ...(near === undefined ? {} : { near }),
    ...(maxAge === undefined ? {} : { max_age: String(maxAge) }),
  };
  const path = `/v1/apps/${encodeURIComponent(app)}/placement?${new URLSearchParams(wanted).toString()}`;
  const response = await http.ask({ path, accept: [404, 503], signal });
  const { text } = response;
  const found = parsed<Omit<Placement, "result"> & { readonly result?: string }>(text);
  if (found?.result === "found" || found?.result === "absent") return found as Placement;
  if (found?.result === undefined) throw errorOf(response.status, text);
  throw new PatinaError("app-unknown", `no region could say where ${app} is`, { status: 503, hint: "Try again." });
}

async function* watch(http: Http, app: string, signal: AbortSignal | undefined): AsyncGenerator<Placement, void, void> {
  let token: string | undefined;
  let state: Placement | undefined;
  const next = (): Ask => {
    const from = token === undefined ? "" : `&from=${encodeURIComponent(token)}`;
    return { path: `/v1/apps/${encodeURIComponent(app)}/watch?everywhere=true${from}` };
  };
  for await (const events of http.lines<WatchEvent>({ next }, signal)) {
    for (const event of events) {
      if (Object.keys(event).length === 0) continue; // Keeps the connection open.
      if ("region" in event && typeof event.region === "string") {
        throw new PatinaError(
          "bad-request",
          "this worker is of an earlier release, in which only routers watch placements",
          {
            status: 400,
            hint: "Connect to the global agents for `watch`.",
          },
        );
      }
      state = placementAfter(state, event);
      token = "token" in event ? event.token : undefined;
      // No region could say where the app is, so the caller keeps its last list.
      const isUnknown = "snapshot" in event && event.snapshot.missing !== undefined;
      if (state !== undefined && !isUnknown) yield state;
    }
  }
}

type Statement = readonly [sql: string, values: readonly unknown[]];

/** Values become parameters, so that they cannot change the statement. */
function statementOf(sql: TemplateStringsArray, values: readonly unknown[]): Statement {
  return [sql.join("?"), values];
}

async function query<Row>(http: Http, statement: Statement): Promise<Row[]> {
  const response = await http.ask({ path: "/v1/queries", method: "POST", body: statement });
  let columns: readonly string[] = [];
  const rows: Row[] = [];
  for (const line of response.text.split("\n")) {
    const event = parsed<{ columns?: string[]; row?: [number, Cells]; error?: string; code?: string }>(line);
    if (event?.error !== undefined) throw new PatinaError(event.code ?? "sql-error", event.error, { status: 400 });
    if (event?.columns !== undefined) columns = event.columns;
    if (event?.row !== undefined) rows.push(objectOf<Row>(columns, event.row[1]));
  }
  return rows;
}

/** Continues after the last change that it has seen. If the agent no longer knows that, it starts over. */
async function* live<Row>(http: Http, statement: Statement): AsyncGenerator<Row[], void, void> {
  const rows = new LiveRows();
  let id: string | undefined;
  const next = (): Ask => {
    const isKnown = id !== undefined && rows.lastChange > 0;
    if (isKnown) return { path: `/v1/subscriptions/${id}?from=${rows.lastChange}` };
    return { path: "/v1/subscriptions?ordered=true", method: "POST", body: statement };
  };
  const onOpen = (headers: Headers): void => void (id = headers.get("corro-query-id") ?? undefined);
  const isMended = ({ code }: PatinaError): boolean => {
    const isForgotten = code === "subscription-unknown" && id !== undefined;
    if (isForgotten) id = undefined;
    return isForgotten;
  };
  for await (const events of http.lines<LiveEvent>({ next, onOpen, isMended }, undefined)) {
    for (const event of events) rows.take(event);
    if (events.length > 0 && rows.takeNews()) yield rows.objects<Row>();
    const last = events.at(-1);
    if (last === undefined || !("error" in last)) continue;
    const { code = "sql-error", error } = last;
    if (!PASSING.includes(code) && !error.startsWith("lagged")) throw new PatinaError(code, error, { status: 400 });
  }
}

function tableOf<Row>(http: Http, name: string): Table<Row> {
  const path = `/v1/tables/${encodeURIComponent(name)}/rows`;
  return {
    get: async (key) => {
      const wanted = new URLSearchParams(
        Object.entries(key).map(([column, value]): [string, string] => [column, String(value)]),
      );
      const response = await http.ask({ path: `${path}?${wanted.toString()}`, accept: [404] });
      const { text } = response;
      if (response.status !== 404)
        return { row: JSON.parse(text) as Row, tag: response.headers.get("etag") ?? undefined };
      const error = errorOf(response.status, text);
      if (error.code === "row-absent") return undefined;
      throw error;
    },
    put: async (row, { ifMatch } = {}) => {
      const headers = ifMatch === undefined ? {} : { "if-match": ifMatch };
      await http.ask({ path, method: "PUT", body: row, headers });
    },
    delete: async (key) => {
      await http.ask({ path, method: "DELETE", body: key });
    },
  };
}

function parsed<T>(text: string): T | undefined {
  try {
    return JSON.parse(text) as T;
  } catch {
    return undefined; // The caller reports the answer, or a line is empty.
  }
}
