/**
 * Keeps the client's long-lived requests running across failures: watches of an app's endpoints, and live SQL queries.
 * Each pass of the loop in `follow` connects to one agent, and yields its events until the connection ends.
 */
import { type Agents, type Ask, TRIAL_WITHIN_MS } from "./agents.ts";
import type { Caller, ClientSettings } from "./calls.ts";
import {
  errorIn,
  isDenial,
  isSetUpWrongly,
  isWebPage,
  moreInformative,
  noAgent,
  unanswered,
  webPageAt,
} from "./failure.ts";
import { linesOf } from "./lines.ts";
import { PatinaError } from "./patina-error.ts";
import { LinkedController, pause } from "./signals.ts";
import { warnOfRetries } from "./warnings.ts";

export interface Stream<T> {
  /** Builds the request for the next connection, which may resume after the last line. */
  readonly next: () => Ask;
  readonly onOpen?: (headers: Headers) => void;
  /** Converts a batch of events into the values to yield. Throwing counts as a failure of the agent at `url`. */
  readonly read: (events: readonly unknown[], url: string) => T[];
  /** Tries to change the stream's next request so that this error will not recur. Returns true if it succeeds. */
  readonly tryToFixRequest?: (error: PatinaError) => boolean;
  /** Searches for a better agent in the background. A watch has a scout, and a live query has none. */
  readonly scout?: {
    searchUntilAborted(caller: Caller, url: string, moveTo: (betterUrl: string) => void): Promise<void>;
  };
}

const RETRY_MIN_MS = 100;
export const RETRY_MAX_MS = 5000;
const OPEN_MAX_MS = 60_000;

/**
 * Agents send a keep-alive every 15 s. A stream is reopened after this much silence, unless its agent specifies another
 * limit.
 */
const SILENT_MAX_MS = 35_000;

/** Yields the stream's values in batches as they arrive, and reconnects whenever the connection ends. */
export async function* follow<T>(settings: ClientSettings, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal } = settings;
  const isWatch = stream.scout !== undefined;
  const reconnects = new Reconnects(settings);
  /** The agent for the next connection, if cases 2 or 3 below have chosen a specific agent. */
  let nextUrlOverride: string | undefined;
  for (;;) {
    // A watch follows the user's order of preference, whereas a live query stays with the agent that last worked.
    const url = reconnects.chooseAgent(isWatch ? agents.preference.urls : agents.urls, nextUrlOverride);
    nextUrlOverride = undefined;

    // Why this connection ended. The initial value applies if the agent closes the stream without an error.
    let endReason = new PatinaError("agent-unreachable", `${url} has ended the stream`);
    let isRejection = false; // True if retrying at this agent cannot help, as with an invalid token.
    const attempt = new LinkedController(signal);
    const attemptCaller = { ...settings, signal: attempt.signal };
    const switchToBetterAgent = (betterUrl: string): void => {
      nextUrlOverride = betterUrl;
      attempt.abort(); // Makes the read below throw, which leads to case 2.
    };
    try {
      void stream.scout?.searchUntilAborted(attemptCaller, url, switchToBetterAgent);
      for await (const lines of openStream(attemptCaller, url, stream, reconnects.openTimeoutMs(timeoutMs))) {
        const events = lines.map((line): unknown => JSON.parse(line));
        const values = stream.read(events, url);
        reconnects.noteReceived();
        // The agent works, so it regains its place in the order of preference if it had failed earlier.
        if (isWatch && values.length > 0) agents.preference.noteAnswer(url);
        yield values;
        // The agent may end the stream with an error line, which the consumer has just received in `values`. The
        // consumer throws if the error is permanent. Since this generator has resumed, any error is temporary.
        const closingError = parseErrorLine(events.at(-1));
        if (closingError !== undefined) {
          endReason = closingError;
          break;
        }
      }
    } catch (thrown) {
      // 1. The application has aborted: stop.
      signal?.throwIfAborted();

      // 2. `switchToBetterAgent` has aborted: connect to the better agent at once.
      const hasFoundBetterAgent = attempt.signal.aborted;
      if (hasFoundBetterAgent) continue;

      // 3. The request can be fixed, as when the agent has forgotten a live query: ask the same agent again.
      endReason = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
      if (stream.tryToFixRequest?.(endReason) === true) {
        nextUrlOverride = url;
        continue;
      }

      // 4. A live query's SQL is wrong: stop, because no other agent would accept it.
      if (!isWatch && isStatementAtFault(endReason)) throw endReason;

      // 5. Any other error may be specific to this agent: go on to the next agent.
      isRejection = reconnects.isRejection(endReason, thrown);
    } finally {
      attempt.abort();
    }

    // Report the failure. This throws, and so ends the loop, once every agent has rejected the request.
    const pauseMs = reconnects.noteFailure(url, endReason, isRejection);
    await pause(pauseMs, signal);
  }
}

/** Returns the error if the event is an agent's closing error line. Status 503 marks the error as retryable. */
function parseErrorLine(event: unknown): PatinaError | undefined {
  const line = (event ?? {}) as { error?: unknown; code?: string; hint?: string };
  const { error, code = "agent-unreachable", hint } = line;
  return typeof error === "string" ? new PatinaError(code, error, { status: 503, hint }) : undefined;
}

/** Whether the SQL caused the error. That is assumed unless the agent has failed or has denied access. */
function isStatementAtFault(error: PatinaError): boolean {
  const hasAgentFailed = error.retryable || error.status >= 500;
  return !hasAgentFailed && !isDenial(error);
}

/**
 * The retry policy of one stream: which agent to try next, how long to wait, and when to give up. A round tries each
 * agent once, and the pause between attempts grows exponentially. The stream gives up only if every agent has rejected
 * it, which means an error that retrying will not fix, such as an invalid token.
 */
class Reconnects {
  readonly #agents: Agents;
  readonly #onRetry: ClientSettings["onRetry"];
  /** The agents whose latest response was a rejection. */
  readonly #rejections = new Map<string, PatinaError>();
  /** Other streams reorder the shared list of agents, so that list cannot show which agents this stream has tried. */
  readonly #failedInRound = new Set<string>();
  #hasEverOpened = false;
  /** The number of failures since the stream last received anything. */
  #failures = 0;

  constructor({ agents, onRetry }: ClientSettings) {
    this.#agents = agents;
    this.#onRetry = onRetry;
  }

  /** Returns `forcedUrl` if there is one, and otherwise the first agent in `order` that this round has not tried. */
  chooseAgent(order: readonly string[], forcedUrl: string | undefined): string {
    const isRoundOver = this.#failedInRound.size === this.#agents.urls.length;
    if (isRoundOver) this.#failedInRound.clear();
    const url = forcedUrl ?? order.find((it) => !this.#failedInRound.has(it));
    if (url === undefined) throw noAgent();
    return url;
  }

  /** Each failure doubles the timeout, so that a live query with a slow first run still opens. */
  openTimeoutMs(firstTimeoutMs: number): number {
    return Math.min(OPEN_MAX_MS, firstTimeoutMs * 2 ** this.#failures);
  }

  noteReceived(): void {
    this.#failures = 0;
    this.#hasEverOpened = true;
    this.#rejections.clear();
    this.#failedInRound.clear();
  }

  /** `thrown` is the original exception from which `error` was made. */
  isRejection(error: PatinaError, thrown: unknown): boolean {
    const isErrorResponse = error.status >= 300;
    if (isErrorResponse) return !error.retryable;
    // A wrong certificate, or a proxy's web page, may be temporary if the stream has worked before.
    if (this.#hasEverOpened) return false;
    return isSetUpWrongly(thrown) || isDenial(error);
  }

  /** Reports a failed connection, and returns the pause before the next one. Throws once all agents have rejected. */
  noteFailure(url: string, error: PatinaError, isRejection: boolean): number {
    const agentCount = this.#agents.urls.length;
    if (isRejection) this.#rejections.set(url, error);
    else this.#rejections.delete(url);
    if (this.#rejections.size === agentCount) throw [...this.#rejections.values()].reduce(moreInformative);

    // Without `onRetry`, warn once per outage, when a whole round of the agents has not helped.
    const onRetry = this.#onRetry;
    if (onRetry !== undefined) onRetry(error);
    else if (this.#failures === agentCount) warnOfRetries(error);

    this.#agents.demote(url);
    this.#failedInRound.add(url);
    const backoffMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** this.#failures);
    this.#failures++;
    // A rejection must not delay trying the other agents. This cannot spin, because a round of rejections throws.
    return isRejection ? 0 : backoffMs * (0.5 + Math.random() / 2);
  }
}

/**
 * Opens a stream at one agent, and yields its lines. Throws if no response arrives within `withinMs`, or if the stream
 * later stays silent for too long. A frozen agent or a broken network does not close the connection.
 */
async function* openStream(
  { agents, signal }: Caller,
  url: string,
  stream: Pick<Stream<unknown>, "next" | "onOpen">,
  withinMs: number,
): AsyncGenerator<string[], void, void> {
  const linked = new LinkedController(signal);
  const abortAfter = (ms: number): ReturnType<typeof setTimeout> =>
    setTimeout(() => linked.abort(new Error(`silent for ${ms} ms`)), ms);
  let silenceTimer = abortAfter(withinMs);
  try {
    const response = await agents.fetch(url, stream.next(), linked.signal);
    if (response.status >= 300) throw errorIn(response, await response.text());
    if (isWebPage(response.headers)) throw webPageAt(url, response.status);
    clearTimeout(silenceTimer);
    const silentMaxMs = Number(response.headers.get("patina-silent-max-ms")) || SILENT_MAX_MS;
    silenceTimer = abortAfter(silentMaxMs);
    stream.onOpen?.(response.headers);
    for await (const lines of linesOf(response)) {
      clearTimeout(silenceTimer);
      silenceTimer = abortAfter(silentMaxMs);
      yield lines;
    }
  } finally {
    clearTimeout(silenceTimer);
    linked.abort();
  }
}

/** Tests an agent by opening a stream and returning its first event, or undefined if there is none. */
export async function firstEventAt(caller: Caller, url: string, ask: Ask): Promise<unknown> {
  for await (const [first] of openStream(caller, url, { next: () => ask }, TRIAL_WITHIN_MS))
    if (first !== undefined) return JSON.parse(first);
  return undefined;
}

/**
 * Lets an application stop a watch or a live query while it is waiting for the next event. A plain async generator
 * queues `return()` behind the pending `next()`, so a quiet stream would stay open. `endable` aborts the wait first.
 * `start` gets a signal that aborts on `return()`, on the client's signal, and on the call's own `signal`.
 */
export function endable<T>(
  settings: ClientSettings,
  start: (settings: ClientSettings) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal,
): AsyncGenerator<T, void, void> {
  const consumerLeft = new AbortController();
  const generator = (async function* () {
    const linked = new LinkedController(settings.signal, signal, consumerLeft.signal);
    try {
      yield* start({ ...settings, signal: linked.signal });
    } catch (thrown) {
      if (!consumerLeft.signal.aborted) throw thrown;
    } finally {
      linked.release();
    }
  })();
  const originalReturn = generator.return.bind(generator);
  generator.return = async () => {
    consumerLeft.abort();
    return originalReturn();
  };
  return generator;
}
