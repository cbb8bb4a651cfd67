/** What a program does with Patina: resolve and watch apps, query and follow rows, write objects. */
import { Agents } from "./agents.js";
import { call } from "./calls.js";
import { PatinaError } from "./patina-error.js";
import type { EndpointList, Placement } from "./placement.js";
import { getRow, live, query, type Reader } from "./reading.js";
import { endpoints, type EndpointsOptions, resolve, type ResolveOptions, type WatchOptions } from "./resolving.js";
import { LinkedController } from "./signals.js";
import { endable } from "./streams.js";
import { fetchTrusting } from "./trusting-fetch.js";
import { statementOf } from "./values.js";
import { watch } from "./watching.js";

export interface CallOptions {
  /** For one request at one agent; 10 s if left out. */
  readonly timeoutMs?: number;
  /** For one call at all agents together. If left out, each agent gets its `timeoutMs`. */
  readonly deadlineMs?: number;
  /** Ends calls and streams with its reason. A write that may have arrived ends with `outcome-unknown`. */
  readonly signal?: AbortSignal;
  /** Takes rows also from an agent that has not caught up since its start, and may lack any of them. */
  readonly acceptBehind?: boolean;
  /** Gets each error after which a stream is opened again. If left out, Node prints one warning for each outage. */
  readonly onRetry?: (error: PatinaError) => void;
}

export interface ConnectOptions extends CallOptions {
  /** From `patina token create`. */
  readonly token?: string;
  /** The content of the cluster's `ca.crt`. Only in Node, and not together with `fetch`. */
  readonly ca?: string | Uint8Array;
  /** Replaces the global `fetch`, for example to use a client certificate. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** The tables of a region, by name, with the types of their rows. */
export type Schema = Readonly<Record<string, object>>;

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
  /** Yields the whole present placement, now and after every change. Leave the loop to end it. `followApp` picks from its machines. */
  watch(app: string, options?: WatchOptions): AsyncGenerator<Placement, void, void>;
  /** Runs a SELECT: patina.query`SELECT * FROM machines WHERE app = ${app}`. */
  query<Row = Record<string, unknown>>(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<Row[]>;
  /** Yields all rows of a SELECT in its order, now and after every change. Each result is that of one commit. */
  live<Row = Record<string, unknown>>(
    sql: TemplateStringsArray,
    ...values: readonly unknown[]
  ): AsyncGenerator<Row[], void, void>;
  /** Runs one write statement, durably and at most once. Throws `outcome-unknown` if its answer is lost. */
  execute(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<void>;
  table<Name extends keyof Tables & string>(name: Name): Table<Tables[Name]>;
}

/** What `connect` returns. Neither this nor `Patina` gains methods, since programs implement them for their tests. */
export interface Client<Tables extends Schema> extends Patina<Tables> {
  /** Where to connect, in all regions, from the agent's memory. Throws `app-unknown` like `resolve`. */
  endpoints(app: string, options?: EndpointsOptions): Promise<EndpointList>;
}

type AnyTables = Record<string, Record<string, unknown>>;

const TIMEOUT_MS = 10_000;
const MADE = new WeakMap<object, { readonly reader: Reader; readonly options: CallOptions }>();

/** `urls`: agents of one region for its rows, or global ones. When one does not answer, the next one is asked. Name the nearest first. */
export function connect<Tables extends Schema = AnyTables>(
  urls: string | readonly string[],
  options?: ConnectOptions,
): Client<Tables>;
/** `ReturnType` reads the last signature, and programs give that type to their stand-ins. */
export function connect<Tables extends Schema = AnyTables>(
  urls: string | readonly string[],
  options?: ConnectOptions,
): Patina<Tables>;
export function connect<Tables extends Schema>(
  urls: string | readonly string[],
  { token, ca, fetch, ...options }: ConnectOptions = {},
): Client<Tables> {
  if (ca !== undefined && fetch !== undefined) {
    const hint = "Let your fetch trust the authority, and leave ca out.";
    throw new PatinaError("bad-request", "ca has no effect on a fetch of your own", { status: 400, hint });
  }
  // `fetch` would refuse it with an error that quotes it, and looks like a failure of the network.
  if (token !== undefined && /[^ -~]/.test(token.trim())) {
    const hint = "Pass only the line that `patina token create` has printed.";
    throw new PatinaError("bad-request", "the token has a line break or another character that no token has", {
      status: 400,
      hint,
    });
  }
  const way = ca === undefined ? (fetch ?? globalThis.fetch) : fetchTrusting(ca);
  return clientOf(new Agents(typeof urls === "string" ? [urls] : urls, token, way), options);
}

/**
 * The same client with other options: withOptions(patina, { signal }).query`…`. It is no method, since programs implement `Patina` for
 * their tests. Such a stand-in is returned as it is.
 */
export function withOptions<Tables extends Schema>(patina: Client<Tables>, options: CallOptions): Client<Tables>;
export function withOptions<Tables extends Schema>(patina: Patina<Tables>, options: CallOptions): Patina<Tables>;
export function withOptions<Tables extends Schema>(patina: Patina<Tables>, options: CallOptions): Patina<Tables> {
  const made = MADE.get(patina);
  return made === undefined ? patina : clientOf(made.reader.agents, { ...made.options, ...options });
}

/** For the functions that take a client. Undefined for a stand-in. */
export function readerOf(patina: object): Reader | undefined {
  return MADE.get(patina)?.reader;
}

function clientOf<Tables extends Schema>(agents: Agents, options: CallOptions): Client<Tables> {
  const { timeoutMs = TIMEOUT_MS, deadlineMs = Infinity, acceptBehind = false, signal, onRetry } = options;
  if (!(timeoutMs >= 0)) {
    const hint = "Pass milliseconds, or Infinity.";
    throw new PatinaError("bad-request", `timeoutMs cannot be ${timeoutMs}`, { status: 400, hint });
  }
  const reader: Reader = { agents, timeoutMs, deadlineMs, acceptBehind, signal, onRetry };
  const until = async <T>(own: AbortSignal | undefined, work: (reader: Reader) => Promise<T>): Promise<T> => {
    const over = new LinkedController(signal, own);
    return work({ ...reader, signal: over.signal }).finally(() => over.release());
  };
  const patina: Client<Tables> = {
    resolve: async (app, wanted = {}) => until(wanted.signal, async (caller) => resolve(caller, app, wanted)),
    endpoints: async (app, wanted = {}) => until(wanted.signal, async (caller) => endpoints(caller, app, wanted)),
    watch: (app, wanted = {}) => endable(reader, (follower) => watch(follower, app, wanted), wanted.signal),
    query: async (sql, ...values) => query(reader, statementOf(sql, values)),
    live: (sql, ...values) =>
      endable(reader, (follower) => live({ ...follower, acceptBehind }, statementOf(sql, values))),
    execute: async (sql, ...values) => {
      await call(reader, { ...WRITE, path: "/v1/transactions", method: "POST", body: [statementOf(sql, values)] });
    },
    table: (name) => tableOf(reader, `/v1/tables/${encodeURIComponent(name)}/rows`),
  };
  MADE.set(patina, { reader, options });
  return patina;
}

const WRITE = { isWrite: true, read: (): void => undefined } as const;

function tableOf<Row>(reader: Reader, path: string): Table<Row> {
  return {
    get: async (key) => getRow(reader, path, key),
    put: async (row, { ifMatch } = {}) => {
      const headers = ifMatch === undefined ? {} : { "if-match": ifMatch };
      await call(reader, { ...WRITE, path, method: "PUT", body: row, headers });
    },
    delete: async (key) => call(reader, { ...WRITE, path, method: "DELETE", body: key }),
  };
}
