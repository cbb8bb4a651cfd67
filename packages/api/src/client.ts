/** A typed client of the HTTP API for commands, borders, routers and benchmarks. */
import { AppError, messageOf } from "@patina/base";
import type { History, HistoryChange, HistoryEnd } from "@patina/endpoints";
import type { OnError } from "./bodies/bulk-load.js";
import { stringifyExactly } from "./bodies/exact-json.js";
import type { RejectedLine } from "./bodies/rejected-lines.js";
import { type Fetch, patientFetch, socketFetch } from "./client-fetch.js";
import { currentIdentity } from "./client-identity.js";
import { deadlineSignal } from "./deadline.js";
import { errorOf } from "./problem.js";

export { authorizedFetch, trustingFetch } from "./client-fetch.js";
export { type Identity, useIdentity } from "./client-identity.js";

export interface ClientOptions {
  readonly timeoutMs?: number;
  /** Returns the `authorization` header of a request; undefined without credentials. */
  readonly sign?: Sign | undefined;
}

export type Sign = (request: {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
}) => Promise<string | undefined>;

export interface RequestOptions {
  readonly method?: "GET" | "POST" | "PUT" | "DELETE";
  /** Sent as JSON, unless `lines` is set. */
  readonly body?: unknown;
  /** Objects as NDJSON text. */
  readonly lines?: Uint8Array;
  readonly timeoutMs?: number;
  /** Cancels the request. */
  readonly signal?: AbortSignal;
  /** Further statuses that count as an answer, for example 503 of a readiness check. */
  readonly accept?: readonly number[];
}

const TIMEOUT_MS = 10_000;
/** Node's built-in `fetch` ends a silent response after this time, and has no option to change it. */
const BUILT_IN_PATIENCE_MS = 300_000;
/** Enough for a few thousand objects on a slow disk. */
const LOAD_TIMEOUT_MS = 120_000;

/** OpenSSL's words for a certificate of an unknown authority. */
const UNTRUSTED = /self-signed certificate|unable to verify the first certificate|unable to get local issuer/;

/** True if an agent may well run, and this process lacks its authority. */
export function isUntrusted(thrown: unknown): boolean {
  return UNTRUSTED.test(messageOf(thrown));
}

export class PatinaClient {
  readonly url: string;
  readonly #timeoutMs: number;
  readonly #sign: Sign | undefined;
  #socketFetch: Promise<Fetch> | undefined;

  /** `url` may be `unix:/PATH`, for the socket of `api.local`. */
  constructor(url: string, { timeoutMs = TIMEOUT_MS, sign }: ClientOptions = {}) {
    this.#sign = sign;
    this.url = url.replace(/\/$/, "");
    this.#timeoutMs = timeoutMs;
  }

  /** Sent once. Without an answer it throws `agent-unreachable`, which says so if the transaction may have run. */
  async transact(statements: readonly unknown[]): Promise<TransactionResult> {
    try {
      return await this.request<TransactionResult>("/v1/transactions", { method: "POST", body: statements });
    } catch (cause) {
      if (!(cause instanceof AppError) || cause.code !== "agent-unreachable" || isUnconnected(cause)) throw cause;
      const hint = "The write may have been committed. Read the rows before you repeat it.";
      throw new AppError(cause.code, `outcome unknown: ${cause.message}`, { cause: cause.cause, hint });
    }
  }

  /** Returns all rows of a query at once, for small results. */
  async query(statement: unknown): Promise<{ columns: string[]; rows: unknown[][] }> {
    const result = { columns: [] as string[], rows: [] as unknown[][] };
    for await (const event of this.events("/v1/queries", { method: "POST", body: statement })) {
      if (event["columns"] !== undefined) result.columns = event["columns"] as string[];
      if (event["row"] !== undefined) result.rows.push((event["row"] as [number, unknown[]])[1]);
      if (event["error"] !== undefined) throw errorOf({ ...event, detail: event["error"] }, "the query failed");
    }
    return result;
  }

  /**
   * Writes the objects of an NDJSON text. Errors have `committed_lines` in their details, and `line` if one line is at fault. With
   * `continue`, invalid lines are left out, and the result lists them.
   */
  async load(
    table: string,
    lines: Uint8Array,
    onError: OnError = "stop",
    types: "checked" | "sqlite" = "checked",
  ): Promise<LoadResult> {
    const path = `/v1/tables/${encodeURIComponent(table)}/rows?on_error=${onError}&types=${types}`;
    return this.request<LoadResult>(path, { method: "PUT", lines, timeoutMs: LOAD_TIMEOUT_MS });
  }

  async history(app: string, query: Readonly<Record<string, string>>): Promise<History> {
    const changes: HistoryChange[] = [];
    for await (const line of this.events(
      `/v1/apps/${encodeURIComponent(app)}/history?${new URLSearchParams(query).toString()}`,
    )) {
      if ("end" in line) return { changes, ...(line["end"] as HistoryEnd) };
      changes.push(line as unknown as HistoryChange);
    }
    throw this.#unreachable("broke off in the middle of a history");
  }

  /** Returns a JSON answer. Throws the server's error, or `agent-unreachable`. */
  async request<T>(path: string, options: RequestOptions = {}): Promise<T> {
    const response = await this.#fetch(path, options, options.timeoutMs ?? this.#timeoutMs);
    const text = await this.#readWhole(response);
    const isWanted = response.ok || options.accept?.includes(response.status) === true;
    const document = parsed(text);
    if (!isWanted) throw errorOf(document, `${this.url}${path} answered ${response.status}`);
    if (document === undefined && text !== "") throw this.#unreachable(`answered ${path} with text that is not JSON`);
    return document as T;
  }

  /** Returns an answer as text, such as the metrics. Throws like `request`. */
  async text(path: string, options: RequestOptions = {}): Promise<string> {
    const response = await this.#fetch(path, options, options.timeoutMs ?? this.#timeoutMs);
    const text = await this.#readWhole(response);
    if (response.ok) return text;
    throw errorOf(parsed(text), `${this.url}${path} answered ${response.status}`);
  }

  /** Yields NDJSON events as they arrive. With `timeoutMs` 0 the stream never times out. */
  async *events(path: string, options: RequestOptions = {}): AsyncGenerator<Record<string, unknown>, void, void> {
    const response = await this.#fetch(path, options, options.timeoutMs ?? this.#timeoutMs);
    if (!response.ok || response.body === null) {
      throw errorOf(parsed(await this.#readWhole(response)), `${this.url}${path} answered ${response.status}`);
    }
    let rest = "";
    for await (const text of this.#pieces(response.body.pipeThrough(new TextDecoderStream()), options.signal)) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (line !== "") yield this.#event(path, line);
    }
  }

  #event(path: string, line: string): Record<string, unknown> {
    const event = parsed(line);
    if (event === undefined) throw this.#unreachable(`answered ${path} with text that is not JSON`);
    return event as Record<string, unknown>;
  }

  async #readWhole(response: Response): Promise<string> {
    try {
      return await response.text();
    } catch (cause) {
      throw this.#unreachable(`broke off in the middle of its answer: ${reasonOf(cause)}`, cause);
    }
  }

  /** Yields text as it arrives. Throws `agent-unreachable` if the stream breaks, and the given reason after a cancellation. */
  async *#pieces(body: AsyncIterable<string>, signal: AbortSignal | undefined): AsyncGenerator<string, void, void> {
    try {
      yield* body;
    } catch (cause) {
      if (signal?.aborted === true) throw cause;
      throw this.#unreachable(`broke off in the middle of its answer: ${reasonOf(cause)}`, cause);
    }
  }

  #unreachable(why: string, cause?: unknown): AppError {
    const hint = UNTRUSTED.test(why)
      ? "Name the cluster's authority: PATINA_IDENTITY is a directory of `patina tls client`, and PATINA_CA a ca.crt."
      : "Is it running? `patina members` shows which agents are.";
    return new AppError("agent-unreachable", `${this.url} ${why}`, { cause, hint });
  }

  async #fetch(path: string, options: RequestOptions, timeoutMs: number): Promise<Response> {
    const { method = "GET", lines, signal } = options;
    const bytes =
      lines ?? (options.body === undefined ? undefined : new TextEncoder().encode(stringifyExactly(options.body)));
    const type = lines === undefined ? "application/json" : "application/x-ndjson";
    const signed = await this.#sign?.({ method, path, body: bytes ?? new Uint8Array() });
    const socketPath = /^unix:(.+)/.exec(this.url)?.[1];
    const authorization =
      signed ?? (socketPath === undefined ? await currentIdentity()?.authorize(this.url) : undefined);
    const authorities = this.url.startsWith("https:") ? currentIdentity()?.authorities() : undefined;
    const signals = [
      ...(timeoutMs === 0 ? [] : [deadlineSignal(timeoutMs)]),
      ...(signal === undefined ? [] : [signal]),
    ];
    try {
      const isShort = timeoutMs > 0 && timeoutMs < BUILT_IN_PATIENCE_MS;
      if (socketPath !== undefined) this.#socketFetch ??= socketFetch(socketPath);
      const fetchIt = await (this.#socketFetch ?? (isShort && !authorities ? fetch : patientFetch(this.url)));
      return await fetchIt((socketPath === undefined ? this.url : "http://localhost") + path, {
        method,
        headers: {
          ...(bytes === undefined ? {} : { "content-type": type }),
          ...(authorization === undefined ? {} : { authorization }),
        },
        ...(bytes === undefined ? {} : { body: bytes }),
        ...(signals.length === 0 ? {} : { signal: AbortSignal.any(signals) }),
      });
    } catch (cause) {
      throw this.#unreachable(`does not answer: ${reasonOf(cause)}`, cause);
    }
  }
}

/** Undefined for invalid JSON. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined; // Each caller handles invalid JSON in its own way.
  }
}

function isUnconnected({ syscall, cause }: NodeJS.ErrnoException): boolean {
  return syscall === "connect" || syscall === "getaddrinfo" || (cause instanceof Error && isUnconnected(cause));
}

/** The cause of a failed request is in the innermost error. */
function reasonOf(thrown: unknown): string {
  return thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause.message : messageOf(thrown);
}

export interface TransactionResult {
  readonly results: readonly { readonly rows_affected: number; readonly time: number }[];
  readonly version: number | null;
  readonly actor_id: string;
}

export interface LoadResult {
  readonly committed_lines: number;
  readonly rows_read: number;
  readonly rows_changed: number;
  readonly versions: number;
  /** These three only with `continue`. */
  readonly rows_rejected?: number;
  readonly rejected?: readonly RejectedLine[];
  /** Rejected lines that are not listed. */
  readonly left_out?: number;
}
