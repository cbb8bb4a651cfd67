/** Requests to the first agent that answers, and streams that begin again when they break. */
import { errorOf, PatinaError } from "./patina-error.js";

export interface HttpOptions {
  readonly urls: readonly string[];
  readonly token: string | undefined;
  readonly timeoutMs: number;
  readonly fetch: (url: string, init: RequestInit) => Promise<Response>;
}

export interface Ask {
  readonly path: string;
  readonly method?: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
  /** Statuses that are answers, besides those below 300. */
  readonly accept?: readonly number[];
}

const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5000;
/** A stream that is silent for longer is opened again: the agent's machine may be gone. Consumers notice nothing. */
const SILENT_MAX_MS = 60_000;

export interface Stream {
  /** The next request, which may continue after the last line. */
  readonly next: () => Ask;
  readonly onOpen?: (headers: Headers) => void;
  /** True if the next request will not meet this error again. */
  readonly isMended?: (error: PatinaError) => boolean;
}

export class Http {
  readonly #options: HttpOptions;
  /** The agent that answered last. */
  #at = 0;

  constructor(options: HttpOptions) {
    this.#options = options;
  }

  /**
   * Asks one agent after the other until one answers. A write is sent to another agent only if it cannot have reached the first: after a
   * timeout nobody knows.
   */
  async ask(request: Ask): Promise<Response> {
    const { urls, timeoutMs } = this.#options;
    let failed: PatinaError | undefined;
    for (let tries = 0; tries < urls.length; tries++) {
      const signal = anyOf(request.signal, AbortSignal.timeout(timeoutMs));
      try {
        const response = await this.#fetch(request, signal);
        if (response.status < 300 || request.accept?.includes(response.status) === true) return response;
        failed = errorOf(response.status, await response.text());
        if (!failed.retryable || isWrite(request)) throw failed;
      } catch (thrown) {
        request.signal?.throwIfAborted();
        if (thrown instanceof PatinaError) throw thrown;
        failed = new PatinaError("agent-unreachable", `${this.#url} does not answer: ${reasonOf(thrown)}`);
        if (isWrite(request) && signal.aborted) throw failed;
      }
      this.#at++;
    }
    throw failed ?? new PatinaError("bad-request", "name at least one agent");
  }

  /**
   * Yields the lines of a stream as they arrive together, and opens it again when it ends. Ends when the consumer leaves the loop, and throws errors that another
   * try cannot mend.
   */
  async *lines<T>(
    { next, onOpen, isMended = () => false }: Stream,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<T[], void, void> {
    for (let failures = 0; ; failures++) {
      const over = new AbortController();
      let silence = setTimeout(() => over.abort(), SILENT_MAX_MS);
      try {
        const response = await this.#fetch(next(), anyOf(signal, over.signal));
        if (response.status >= 300) throw errorOf(response.status, await response.text());
        onOpen?.(response.headers);
        for await (const lines of linesOf(response)) {
          clearTimeout(silence);
          silence = setTimeout(() => over.abort(), SILENT_MAX_MS);
          failures = 0;
          yield lines.map((line) => JSON.parse(line) as T);
        }
      } catch (thrown) {
        signal?.throwIfAborted();
        if (thrown instanceof PatinaError && !thrown.retryable && !isMended(thrown)) throw thrown;
      } finally {
        clearTimeout(silence);
        over.abort();
      }
      this.#at++;
      const afterMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures) * (0.5 + Math.random() / 2);
      await pause(afterMs, signal);
    }
  }

  get #url(): string {
    const { urls } = this.#options;
    return (urls[this.#at % Math.max(1, urls.length)] ?? "").replace(/\/$/, "");
  }

  async #fetch({ path, method = "GET", body, headers }: Ask, signal: AbortSignal): Promise<Response> {
    const { token, fetch } = this.#options;
    return fetch(this.#url + path, {
      method,
      signal,
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        ...headers,
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  }
}

async function* linesOf(response: Response): AsyncGenerator<string[], void, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    yield lines.filter((line) => line !== ""); // A keep-alive yields no lines, and shows that the agent is there.
  }
}

function isWrite({ method = "GET", path }: Ask): boolean {
  return method !== "GET" && path !== "/v1/queries";
}

function anyOf(...signals: readonly (AbortSignal | undefined)[]): AbortSignal {
  return AbortSignal.any(signals.filter((signal) => signal !== undefined));
}

async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => (clearTimeout(timer), resolve()), { once: true });
  });
  signal?.throwIfAborted();
}

function reasonOf(thrown: unknown): string {
  const { cause, message } = thrown as Error;
  return cause instanceof Error ? cause.message : message;
}
