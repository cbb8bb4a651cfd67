/** Requests to the first agent that answers, and streams that begin again when they break. */
import { type Failure, isRefusal, unanswered, writeError } from "./failure.js";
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

/** A whole answer. */
interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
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
  /** The agents in the order in which to ask them. One that fails goes to the end. */
  #urls: readonly string[];

  constructor(options: HttpOptions) {
    this.#options = options;
    this.#urls = options.urls.map((url) => url.replace(/\/$/, ""));
  }

  /** Asks each agent at most once, until one answers. A write goes to the next agent only if it provably did not run. */
  async ask(request: Ask): Promise<Answer> {
    let failed: PatinaError | undefined;
    // Failures replace the list, so those of concurrent calls do not disturb this loop.
    for (const url of this.#urls) {
      const outcome = await this.#askOne(url, request);
      if (!("error" in outcome)) return outcome;
      failed = outcome.error;
      if (failed.retryable || failed.status >= 500) this.#demote(url);
      if (isWrite(request) && outcome.mayHaveRun) throw writeError(failed);
      if (!failed.retryable) throw failed;
    }
    throw failed ?? new PatinaError("bad-request", "name at least one agent");
  }

  async #askOne(url: string, request: Ask): Promise<Answer | Failure> {
    const { timeoutMs } = this.#options;
    // Not `AbortSignal.timeout`: inside `AbortSignal.any`, a garbage collection removes it.
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(new Error(`timeout after ${timeoutMs} ms`)), timeoutMs);
    try {
      const response = await this.#fetch(url, request, anyOf(request.signal, late.signal));
      const answer = { status: response.status, headers: response.headers, text: await response.text() };
      if (answer.status < 300) return answer;
      const error = errorOf(answer.status, answer.text);
      if (isRefusal(error)) return { error, mayHaveRun: false };
      return request.accept?.includes(answer.status) === true ? answer : { error, mayHaveRun: true };
    } catch (thrown) {
      request.signal?.throwIfAborted();
      return thrown instanceof PatinaError ? { error: thrown, mayHaveRun: false } : unanswered(url, thrown);
    } finally {
      clearTimeout(timer);
    }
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
      const [url = ""] = this.#urls;
      const over = new AbortController();
      // Each failure doubles the time, so that a live query with a slow first run still opens.
      const openMs = Math.min(SILENT_MAX_MS, this.#options.timeoutMs * 2 ** failures);
      let silence = setTimeout(() => over.abort(), openMs);
      try {
        const response = await this.#fetch(url, next(), anyOf(signal, over.signal));
        if (response.status >= 300) throw errorOf(response.status, await response.text());
        clearTimeout(silence);
        silence = setTimeout(() => over.abort(), SILENT_MAX_MS);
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
      this.#demote(url);
      const afterMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures) * (0.5 + Math.random() / 2);
      await pause(afterMs, signal);
    }
  }

  #demote(failed: string): void {
    this.#urls = [...this.#urls.filter((url) => url !== failed), ...this.#urls.filter((url) => url === failed)];
  }

  async #fetch(url: string, { path, method = "GET", body, headers }: Ask, signal: AbortSignal): Promise<Response> {
    const { token, fetch } = this.#options;
    return fetch(url + path, {
      method,
      signal,
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        ...headers,
      },
      ...(body === undefined ? {} : { body: jsonOf(body) }),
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

function jsonOf(body: unknown): string {
  try {
    return JSON.stringify(body);
  } catch (thrown) {
    throw new PatinaError("bad-request", `a value cannot be sent: ${String(thrown)}`, {
      status: 400,
      hint: "Pass only values that JSON has.",
    });
  }
}
