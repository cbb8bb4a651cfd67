/**
 * `PatinaClient` is the API client that Patina itself uses, in commands, in regional agents and in routers:
 *
 *   const { members } = await new PatinaClient(urls).call(API.listMembers);
 *
 * `call` takes a route's declaration, which gives the request and the response their types. The other methods are
 * shortcuts, or handle bodies that are not one JSON document. The published client library (`@patina/client`) sends the
 * requests, and handles their deadlines and failover. This class adds the credentials of this process, and converts the
 * library's `PatinaError` to the `AppError` that the rest of Patina uses.
 */
import { AppError } from "@patina/base";
import {
  Agents,
  type Answer as RawResponse,
  type Ask,
  call,
  errorIn,
  isRefusal,
  linesOf,
  LinkedController,
  resultIn,
  type PatinaError,
} from "@patina/client/transport";
import {
  type UrlParameters,
  type Answer,
  API,
  type Arguments,
  type Method,
  NDJSON,
  type Route,
  urlOf,
} from "@patina/contract";
import type { History, HistoryChange, HistoryEnd } from "@patina/endpoints";
import type { OnError } from "./bodies/bulk-load.ts";
import { stringifyExactly } from "./bodies/exact-json.ts";
import { appErrorOf, brokenOff, isMissingRoute, missingRoute, notJson } from "./client-errors.ts";
import { identifiedFetch, type Sign } from "./client-fetch.ts";
import { deadlineSignal } from "./deadline.ts";

export { isTokenOf } from "./access/token-text.ts";
export { LongNumber } from "./bodies/exact-json.ts";
export { assertJsonWithinLimits } from "./bodies/json-limits.ts";
export { isUntrusted } from "./client-errors.ts";
export { dropOpeningConnections } from "./client-connections.ts";
export { authorizedFetch, type Sign, trustingFetch } from "./client-fetch.ts";
export { type Identity, useIdentity, useOperation } from "./client-identity.ts";
export { expectedNameAt, expectName, reachableUrlOf, reachThrough } from "./client-url-overrides.ts";

export interface ClientOptions {
  readonly timeoutMs?: number;
  /** Returns the `authorization` header of a request; undefined without credentials. */
  readonly sign?: Sign | undefined;
  /** The cluster that HTTPS servers must belong to. An agent has to set it when it calls the other tier. */
  readonly cluster?: string | undefined;
}

export interface CallOptions {
  /** The timeout of the whole call. 0 disables it. */
  readonly timeoutMs?: number;
  /** Cancels the call. */
  readonly signal?: AbortSignal;
}

export interface RequestOptions extends CallOptions {
  readonly method?: Method;
  /** Sent as JSON, unless `lines` is set. */
  readonly body?: unknown;
  /** Further headers of a request with a `body`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Objects as NDJSON text. */
  readonly lines?: Uint8Array;
  /** Error statuses whose response is returned instead of thrown, even if its body is an error document. */
  readonly accept?: readonly number[];
}

/** A route without parameters in its path and without a body needs no options. */
type OptionsArgument<R extends Route> =
  object extends Arguments<R> ? [options?: Arguments<R> & CallOptions] : [options: Arguments<R> & CallOptions];

/** How a call is retried, and how its response is interpreted. */
interface CallHandling<T> {
  /** Set if the request must not run twice, so that it is never retried. */
  readonly isWrite?: boolean;
  /** Whether a response with an error status is a valid result nevertheless. */
  readonly isAnswer?: (answer: RawResponse) => boolean;
  readonly read: (answer: RawResponse) => T;
}

export type TransactionResult = Answer<typeof API.transact>;

type Written = Omit<Answer<typeof API.putObjects>, "version" | "actor_id">;
export type LoadResult = Written & Required<Pick<Written, "committed_lines" | "rows_read" | "versions">>;
export type RejectedLine = NonNullable<Written["rejected"]>[number];

const NO_TIMEOUT = 0;
/** The status that the client library gives an error if no response has arrived. */
const NO_RESPONSE = 0;
const TIMEOUT_MS = 10_000;
/** Enough for a few thousand objects on a slow disk. */
const LOAD_TIMEOUT_MS = 120_000;
/**
 * Is added to the call's deadline, so that the first agent gets its full `timeoutMs`. Another agent is therefore tried
 * only after a quick failure.
 */
const DEADLINE_MARGIN_MS = 2;

export class PatinaClient {
  readonly #agents: Agents;
  readonly #timeoutMs: number;

  /**
   * A repeatable call fails over to the next URL if an agent is unreachable, busy or not ready. A URL may be
   * `unix:/PATH`.
   */
  constructor(urls: string | readonly string[], { timeoutMs = TIMEOUT_MS, sign, cluster }: ClientOptions = {}) {
    const urlList = typeof urls === "string" ? [urls] : urls;
    this.#agents = new Agents(urlList, undefined, identifiedFetch(urlList, sign, cluster));
    this.#timeoutMs = timeoutMs;
  }

  /** The agent that the next call goes to. */
  get url(): string {
    return this.#agents.urls[0] ?? "";
  }

  /**
   * Calls a declared route. Throws the agent's error, or `agent-unreachable`. If a request that is not repeatable may
   * have been applied, the error's message says so.
   */
  async call<R extends Route>(route: R, ...[options]: OptionsArgument<R>): Promise<Answer<R>> {
    return (await this.#callRoute(route, options)) as Answer<R>;
  }

  /**
   * Like `call`, but returns undefined if the agent lacks the route, as a router lacks the routes of workers. Other
   * 404s are thrown.
   */
  async callIfRouteExists<R extends Route>(route: R, ...[options]: OptionsArgument<R>): Promise<Answer<R> | undefined> {
    return (await this.#callRoute(route, options, "return-undefined")) as Answer<R> | undefined;
  }

  async readiness(): Promise<Answer<typeof API.getReadiness>> {
    return this.call(API.getReadiness);
  }

  async transact(statements: readonly unknown[]): Promise<TransactionResult> {
    return (await this.#callRoute(API.transact, { body: statements })) as TransactionResult;
  }

  /**
   * Returns all rows of a query at once, for small results. Unless `waitsForPeers` is set, an agent that is catching up
   * responds with its replica as it is.
   */
  async query(statement: unknown, { waitsForPeers = false } = {}): Promise<{ columns: string[]; rows: unknown[][] }> {
    const headers = waitsForPeers ? {} : { "patina-caught-up": "optional" };
    return this.#sendConvertingErrors(API.query.path, { method: "POST", body: statement, headers }, { read: resultIn });
  }

  /**
   * Writes the objects of an NDJSON text. Errors have `committed_lines` in their details, and `line` if one line
   * is at fault. With `continue`, invalid lines are left out, and the result lists them. `types` says whether each
   * value must convert to its column's type, or is left to SQLite's lax rules.
   */
  async load(
    table: string,
    lines: Uint8Array,
    onError: OnError = "stop",
    types: "checked" | "sqlite" = "checked",
  ): Promise<LoadResult> {
    const options = { path: { table }, query: { on_error: onError, types }, lines, timeoutMs: LOAD_TIMEOUT_MS };
    return (await this.#callRoute(API.putObjects, options)) as LoadResult;
  }

  /** Collects an app's history, which arrives as one line per change, and a last line with the field `end`. */
  async history(app: string, query: Readonly<Record<string, string>>, timeoutMs = this.#timeoutMs): Promise<History> {
    const changes: HistoryChange[] = [];
    for await (const line of this.events(urlOf(API.getHistory, { path: { app }, query }), { timeoutMs })) {
      if ("end" in line) return { changes, ...(line["end"] as HistoryEnd) };
      changes.push(line as unknown as HistoryChange);
    }
    throw brokenOff(this.url, "the end of the history is missing");
  }

  /**
   * Sends an untyped request, for paths that no route declares, and for tests that send invalid input. Only a GET is
   * retried.
   */
  async request<T>(path: string, options: RequestOptions = {}): Promise<T> {
    return this.#sendConvertingErrors(path, options, {
      isWrite: (options.method ?? "GET") !== "GET",
      isAnswer: ({ status }) => options.accept?.includes(status) === true,
      read: (answer) => this.#parseJson(answer, path) as T,
    });
  }

  /** Returns a response as text, such as the metrics. Throws like `call`. */
  async text(path: string, options: CallOptions = {}): Promise<string> {
    return this.#sendConvertingErrors(path, options, { read: ({ text }) => text });
  }

  /** Yields the NDJSON events of the first agent as they arrive. After a cancellation it throws the given reason. */
  async *events(path: string, options: RequestOptions = {}): AsyncGenerator<Record<string, unknown>, void, void> {
    const { url } = this;
    const { timeoutMs = this.#timeoutMs, signal } = options;
    const deadline = timeoutMs === NO_TIMEOUT ? undefined : deadlineSignal(timeoutMs);
    // The controller aborts with either signal, until it is released.
    const controller = new LinkedController(signal, deadline);
    let response: Response;
    try {
      response = await this.#agents.fetch(url, encodeRequest(path, options), controller.signal);
      if (!response.ok) throw errorIn(response, await response.text());
    } catch (thrown) {
      controller.release();
      throw appErrorOf(thrown, url, path);
    }
    try {
      for await (const lines of linesOf(response))
        for (const text of lines) yield this.#parseJson({ text }, path) as Record<string, unknown>;
    } catch (thrown) {
      throw signal?.aborted === true || thrown instanceof AppError ? thrown : brokenOff(url, thrown);
    } finally {
      controller.abort(); // Closes the connection if the caller has stopped reading.
    }
  }

  async #callRoute(
    route: Route,
    options: UrlParameters & RequestOptions = {},
    ifRouteMissing: "throw" | "return-undefined" = "throw",
  ): Promise<unknown> {
    const { method, isRepeatable, answers: resultsByStatus = {}, knownBy: resultField } = route;
    const path = urlOf(route, options);
    // A route can declare error statuses that carry a normal result, such as 503 from `/readyz`. A real error may have
    // the same status, but its body lacks `resultField`.
    const isAnswer = ({ status, text }: RawResponse): boolean =>
      status in resultsByStatus && hasField(text, resultField);
    const read = (answer: RawResponse): unknown => this.#parseJson(answer, path);
    try {
      return await this.#send(path, { ...options, method }, { isWrite: !isRepeatable, isAnswer, read });
    } catch (thrown) {
      if (!isMissingRoute(thrown)) throw appErrorOf(thrown, this.url, path);
      if (ifRouteMissing === "return-undefined") return undefined;
      throw missingRoute(this.url, thrown);
    }
  }

  async #send<T>(path: string, options: RequestOptions, { isWrite = false, ...handling }: CallHandling<T>): Promise<T> {
    const { timeoutMs: requestedMs = this.#timeoutMs, signal } = options;
    const timeoutMs = requestedMs === NO_TIMEOUT ? Infinity : requestedMs;
    const caller = { agents: this.#agents, timeoutMs, deadlineMs: timeoutMs + DEADLINE_MARGIN_MS, signal };
    const shouldFailOver = (error: PatinaError): boolean => {
      // New rows belong to the host whose agent receives the write, so a failover would give them the wrong owner.
      if (isWrite) return false;
      // A refusal means that the agent was unable to serve the request.
      return error.status === NO_RESPONSE || isRefusal(error);
    };
    const request = { ...encodeRequest(path, options), goesOn: shouldFailOver, ...handling };
    return call(caller, isWrite ? { ...request, isWrite } : request);
  }

  /** Like `#send`, but converts the client library's errors to `AppError`. */
  async #sendConvertingErrors<T>(path: string, options: RequestOptions, handling: CallHandling<T>): Promise<T> {
    return this.#send(path, options, handling).catch((thrown: unknown) => {
      throw appErrorOf(thrown, this.url, path);
    });
  }

  #parseJson({ text }: Pick<RawResponse, "text">, path: string): unknown {
    try {
      return text === "" ? undefined : JSON.parse(text);
    } catch {
      throw notJson(this.url, path);
    }
  }
}

function encodeRequest(path: string, { method = "GET", body, lines, headers }: RequestOptions): Ask {
  if (lines !== undefined)
    return { path, method, bytes: lines as Uint8Array<ArrayBuffer>, headers: { "content-type": NDJSON } };
  if (body === undefined) return { path, method };
  const bytes = new TextEncoder().encode(stringifyExactly(body));
  return { path, method, bytes, headers: { ...headers, "content-type": "application/json" } };
}

function hasField(text: string, field: string | undefined): boolean {
  try {
    return field !== undefined && field in (JSON.parse(text) as object);
  } catch {
    return false; // A body that is not a JSON object is treated as an error, according to its status.
  }
}
