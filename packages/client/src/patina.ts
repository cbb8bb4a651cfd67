/**
 * The main interface of Patina's client library. `connect` takes the URLs of one or more agents, and returns a client
 * that resolves and watches apps, runs SQL queries and live queries, and writes rows. The client fails over between the
 * agents by itself.
 */
import { Agents } from "./agents.ts";
import { call, type ClientSettings } from "./calls.ts";
import { live } from "./live-query.ts";
import { PatinaError } from "./patina-error.ts";
import type { EndpointList, Placement } from "./placement.ts";
import { getRow, query } from "./reading.ts";
import { endpoints, type EndpointsOptions, resolve, type ResolveOptions, type WatchOptions } from "./resolving.ts";
import { LinkedController } from "./signals.ts";
import { endable } from "./streams.ts";
import { fetchTrusting } from "./trusting-fetch.ts";
import { statementOf } from "./values.ts";
import { watch } from "./watching.ts";

export interface CallOptions {
  /** The timeout for one request to one agent. The default is 10 s. */
  readonly timeoutMs?: number;
  /** The time limit for a whole call, across all agents. By default, each agent gets its full `timeoutMs`. */
  readonly deadlineMs?: number;
  /**
   * Aborts calls and streams with the signal's reason. A write that may already have arrived fails with
   * `outcome-unknown`.
   */
  readonly signal?: AbortSignal;
  /** Also accepts rows from an agent that has not caught up since it started, and so may lack any of them. */
  readonly acceptBehind?: boolean;
  /** Called with each error after which a stream reconnects. By default, Node prints one warning per outage. */
  readonly onRetry?: (error: PatinaError) => void;
}

export interface ConnectOptions extends CallOptions {
  /** An API token, as printed by `patina token create`. */
  readonly token?: string;
  /** The content of the cluster's `ca.crt`. It works only in Node, and cannot be combined with `fetch`. */
  readonly ca?: string | Uint8Array;
  /** Replaces the global `fetch`, for example to use a client certificate. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** The tables of a region, by name, with the types of their rows. */
export type Schema = Readonly<Record<string, object>>;

export interface Table<Row> {
  /** Reads a row by its key, or returns undefined if there is none. Pass `tag` as `ifMatch` for a conditional write. */
  get(key: Partial<Row>): Promise<{ readonly row: Row; readonly tag: string | undefined } | undefined>;
  /**
   * Replaces the whole row. With `ifMatch`, it fails with `version-mismatch` if the row has changed since it was read.
   */
  put(row: Partial<Row>, options?: { readonly ifMatch?: string }): Promise<void>;
  delete(key: Partial<Row>): Promise<void>;
}

export interface Patina<Tables extends Schema> {
  /**
   * Looks up an app's regions and machines. Throws a retryable `app-unknown` if no region could say where the app is.
   */
  resolve(app: string, options?: ResolveOptions): Promise<Placement>;
  /**
   * Yields the app's whole placement, now and after every change, until you leave the loop. To pick machines for
   * requests, use `followApp`.
   */
  watch(app: string, options?: WatchOptions): AsyncGenerator<Placement, void, void>;
  /** Runs a SELECT: patina.query`SELECT * FROM machines WHERE app = ${app}`. */
  query<Row = Record<string, unknown>>(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<Row[]>;
  /** Yields all rows of a SELECT in its order, now and after every change. No result shows half of a transaction. */
  live<Row = Record<string, unknown>>(
    sql: TemplateStringsArray,
    ...values: readonly unknown[]
  ): AsyncGenerator<Row[], void, void>;
  /** Runs one write statement, durably and at most once. Throws `outcome-unknown` if its answer is lost. */
  execute(sql: TemplateStringsArray, ...values: readonly unknown[]): Promise<void>;
  table<Name extends keyof Tables & string>(name: Name): Table<Tables[Name]>;
}

/**
 * What `connect` returns. No methods will be added to this interface or to `Patina`, because users implement them as
 * test doubles.
 */
export interface Client<Tables extends Schema> extends Patina<Tables> {
  /** Lists the app's endpoints in all regions, from the agent's cache. Throws `app-unknown` like `resolve`. */
  endpoints(app: string, options?: EndpointsOptions): Promise<EndpointList>;
}

type AnyTables = Record<string, Record<string, unknown>>;

const TIMEOUT_MS = 10_000;
/** The internals of each client, kept outside the object so that they are not part of its interface. */
const INTERNALS = new WeakMap<object, { readonly settings: ClientSettings; readonly options: CallOptions }>();

/**
 * Creates a client. `urls` are either agents of one region, which also give access to its rows, or routers. List the
 * nearest first. Routers are the global agents that index which regions run each app.
 * If an agent does not respond, the next one is asked.
 */
export function connect<Tables extends Schema = AnyTables>(
  urls: string | readonly string[],
  options?: ConnectOptions,
): Client<Tables>;
/**
 * This overload keeps `ReturnType<typeof connect>` equal to `Patina`, because users give that type to their test
 * doubles.
 */
export function connect<Tables extends Schema = AnyTables>(
  urls: string | readonly string[],
  options?: ConnectOptions,
): Patina<Tables>;
export function connect<Tables extends Schema>(
  urls: string | readonly string[],
  { token, ca, fetch, ...options }: ConnectOptions = {},
): Client<Tables> {
  if (ca !== undefined && fetch !== undefined) {
    const hint = "Configure your fetch to trust the CA, and omit the ca option.";
    throw new PatinaError("bad-request", "ca has no effect on a fetch of your own", { status: 400, hint });
  }
  // `fetch` would reject such a token with an error that reveals it, and that looks like a network failure.
  if (token !== undefined && /[^ -~]/.test(token.trim())) {
    const hint = "Pass only the line that `patina token create` has printed.";
    throw new PatinaError("bad-request", "the token has a line break or another character that no token has", {
      status: 400,
      hint,
    });
  }
  const fetcher = ca === undefined ? (fetch ?? globalThis.fetch) : fetchTrusting(ca);
  return createClient(new Agents(typeof urls === "string" ? [urls] : urls, token, fetcher), options);
}

/**
 * Returns the same client with other options: withOptions(patina, { signal }).query`…`. This is a function rather than
 * a method, so that users' test doubles of `Patina` need not implement it. A test double is returned unchanged.
 */
export function withOptions<Tables extends Schema>(patina: Client<Tables>, options: CallOptions): Client<Tables>;
export function withOptions<Tables extends Schema>(patina: Patina<Tables>, options: CallOptions): Patina<Tables>;
export function withOptions<Tables extends Schema>(patina: Patina<Tables>, options: CallOptions): Patina<Tables> {
  const internals = INTERNALS.get(patina);
  return internals === undefined
    ? patina
    : createClient(internals.settings.agents, { ...internals.options, ...options });
}

/** Gives functions such as `transact` access to a client's agents and options. Returns undefined for a test double. */
export function settingsOf(patina: object): ClientSettings | undefined {
  return INTERNALS.get(patina)?.settings;
}

function createClient<Tables extends Schema>(agents: Agents, options: CallOptions): Client<Tables> {
  const { timeoutMs = TIMEOUT_MS, deadlineMs = Infinity, acceptBehind = false, signal, onRetry } = options;
  // The negation also rejects NaN.
  if (!(timeoutMs >= 0)) {
    const hint = "Pass milliseconds, or Infinity.";
    throw new PatinaError("bad-request", `timeoutMs cannot be ${timeoutMs}`, { status: 400, hint });
  }
  const settings: ClientSettings = { agents, timeoutMs, deadlineMs, acceptBehind, signal, onRetry };
  // Runs a call that is aborted by either the client's signal or its own.
  const withSignal = async <T>(
    callSignal: AbortSignal | undefined,
    work: (settings: ClientSettings) => Promise<T>,
  ): Promise<T> => {
    const linked = new LinkedController(signal, callSignal);
    return work({ ...settings, signal: linked.signal }).finally(() => linked.release());
  };
  const patina: Client<Tables> = {
    resolve: async (app, wanted = {}) => withSignal(wanted.signal, async (scoped) => resolve(scoped, app, wanted)),
    endpoints: async (app, wanted = {}) => withSignal(wanted.signal, async (scoped) => endpoints(scoped, app, wanted)),
    watch: (app, wanted = {}) => endable(settings, (scoped) => watch(scoped, app, wanted), wanted.signal),
    query: async (sql, ...values) => query(settings, statementOf(sql, values)),
    live: (sql, ...values) => endable(settings, (scoped) => live(scoped, statementOf(sql, values))),
    execute: async (sql, ...values) => {
      await call(settings, { ...WRITE, path: "/v1/transactions", method: "POST", body: [statementOf(sql, values)] });
    },
    table: (name) => createTable(settings, `/v1/tables/${encodeURIComponent(name)}/rows`),
  };
  INTERNALS.set(patina, { settings, options });
  return patina;
}

/** Common to all writes: they must not run twice, and their response body is ignored. */
const WRITE = { isWrite: true, read: (): void => undefined } as const;

function createTable<Row>(settings: ClientSettings, path: string): Table<Row> {
  return {
    get: async (key) => getRow(settings, path, key),
    put: async (row, { ifMatch } = {}) => {
      const headers = ifMatch === undefined ? {} : { "if-match": ifMatch };
      await call(settings, { ...WRITE, path, method: "PUT", body: row, headers });
    },
    delete: async (key) => call(settings, { ...WRITE, path, method: "DELETE", body: key }),
  };
}
