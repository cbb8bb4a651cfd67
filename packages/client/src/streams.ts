/**
 * Keeps the client's streams of JSON lines, which are watches and live queries, running across failures. When a stream
 * breaks or stays silent for too long, `follow` reopens it at the next agent, with exponential backoff. Each kind of
 * stream implements `Stream`, which says how to resume and how to read the events.
 */
import type { Ask } from "./agents.js";
import type { Caller } from "./calls.js";
import {
  errorIn,
  isDenial,
  isSetUpWrongly,
  isWebPage,
  moreInformative,
  noAgent,
  unanswered,
  webPageAt,
} from "./failure.js";
import { linesOf } from "./lines.js";
import { PatinaError } from "./patina-error.js";
import { TRIAL_EVERY_MS, TRIAL_WITHIN_MS } from "./preference.js";
import type { Scout } from "./scout.js";
import { LinkedController } from "./signals.js";

export interface Follower extends Caller {
  /** Called before each reconnect. If undefined, one warning is printed per outage. */
  readonly onRetry: ((error: PatinaError) => void) | undefined;
}

export interface Stream<T> {
  /** Builds the request for the next connection, which may resume after the last line. */
  readonly next: () => Ask;
  readonly onOpen?: (headers: Headers) => void;
  /**
   * Converts a batch of events into the values to yield. If it throws, that counts as a failure of the agent at `url`.
   */
  readonly read: (events: readonly unknown[], url: string) => T[];
  /** Returns true if the stream has changed its next request so that this error will not recur. */
  readonly isMended?: (error: PatinaError) => boolean;
  /** Set for a watch, which moves to a better agent when the scout finds one. */
  readonly scout?: Scout;
}

const RETRY_MIN_MS = 100;
export const RETRY_MAX_MS = 5000;
/**
 * Agents send a keep-alive every 15 s. A stream is reopened after this much silence, unless its agent specifies another
 * limit.
 */
const SILENT_MAX_MS = 35_000;
const OPEN_MAX_MS = 60_000;
/** How often an open stream lets its scout check whether a search is due. */
const CHECK_EVERY_MS = TRIAL_EVERY_MS / 4;

/**
 * Yields events in the batches in which they arrive. Throws if the SQL statement is at fault, or once every agent has
 * rejected the request. All other errors are reported and retried.
 */
export async function* follow<T>(follower: Follower, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal, onRetry } = follower;
  /** The agents whose latest response was a rejection. */
  const refusals = new Map<string, PatinaError>();
  /** The agents that have failed in this round. Other streams reorder the shared list, so it cannot show that. */
  const failedUrls = new Set<string>();
  let hasOpened = false;
  /** The number of failures since the stream last received anything. */
  let failures = 0;
  /** If set, the next attempt goes to this agent instead of the next one in order. */
  let nextUrl: string | undefined;
  for (;;) {
    if (failedUrls.size === agents.urls.length) failedUrls.clear();
    // A watch follows the user's order of preference, whereas a live query stays with the agent that last worked.
    const url = nextUrl ?? (stream.scout ? agents.preference : agents).urls.find((it) => !failedUrls.has(it));
    if (url === undefined) throw noAgent();
    // This is the error if the stream simply ends.
    let error = new PatinaError("agent-unreachable", `${url} has ended the stream`);
    let isRefused = false;
    const attempt = new LinkedController(signal);
    const attemptCaller = { ...follower, signal: attempt.signal };
    const moveTo = (better: string): void => {
      nextUrl = better;
      attempt.abort();
    };
    nextUrl = undefined;
    try {
      // Each failure doubles the time, so that a live query with a slow first run still opens.
      const withinMs = Math.min(OPEN_MAX_MS, timeoutMs * 2 ** failures);
      if (stream.scout) void searchForBetterAgent(attemptCaller, url, stream.scout, moveTo);
      for await (const lines of open(attemptCaller, url, stream, withinMs)) {
        const events = lines.map((line): unknown => JSON.parse(line));
        const values = stream.read(events, url);
        failures = 0;
        hasOpened = true;
        refusals.clear();
        failedUrls.clear();
        if (stream.scout && values.length > 0) agents.preference.noteAnswer(url);
        yield values; // The consumer throws if the events include a permanent error.
        const agentError = errorLineOf(events.at(-1));
        if (agentError === undefined) continue;
        error = agentError;
        break;
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      if (attempt.signal.aborted) continue; // This agent works, and there is a better one.
      error = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
      nextUrl = stream.isMended?.(error) === true ? url : undefined;
      if (nextUrl !== undefined) continue; // This agent works, and will get a different request.
      // A watch has no SQL statement that could be at fault, so any of its errors may be specific to one agent.
      const isStatementAtFault = !error.retryable && !isDenial(error) && error.status < 500 && !stream.scout;
      if (isStatementAtFault) throw error;
      // An error response is a rejection unless it is retryable. A wrong certificate or a web page counts as one only
      // if the stream has never been open, because later it may be temporary.
      isRefused = error.status >= 300 ? !error.retryable : !hasOpened && (isSetUpWrongly(thrown) || isDenial(error));
    } finally {
      attempt.abort();
    }
    if (!isRefused) refusals.delete(url);
    else if (refusals.set(url, error).size === agents.urls.length) throw [...refusals.values()].reduce(moreInformative);
    // Without `onRetry`, warn once per outage, when a whole round of the agents has not helped.
    if (onRetry !== undefined) onRetry(error);
    else if (failures === agents.urls.length) warn(error);
    agents.demote(url);
    failedUrls.add(url);
    // A rejection must not delay trying the other agents. This cannot spin, because a round of only rejections throws
    // above.
    await pause(
      isRefused ? 0 : Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures) * (0.5 + Math.random() / 2),
      signal,
    );
    failures++;
  }
}

/** Runs until the caller's signal aborts. */
async function searchForBetterAgent(
  caller: Caller,
  url: string,
  scout: Scout,
  moveTo: (url: string) => void,
): Promise<void> {
  const isOver = (): boolean => caller.signal?.aborted === true;
  while (!isOver()) {
    // The timer must not keep the process alive if the user abandons the generator. Browsers have no `unref`.
    await new Promise((resolve) => (setTimeout(resolve, CHECK_EVERY_MS) as { unref?: () => void }).unref?.());
    const better = isOver() ? undefined : await scout.look(caller, url).catch(() => undefined);
    if (better !== undefined && !isOver()) moveTo(better);
  }
}

/** Tests an agent by opening a stream and returning its first event, or undefined if there is none. */
export async function firstEventAt(caller: Caller, url: string, ask: Ask): Promise<unknown> {
  for await (const [first] of open(caller, url, { next: () => ask }, TRIAL_WITHIN_MS))
    if (first !== undefined) return JSON.parse(first);
  return undefined;
}

/** An agent says in its last line why it ends a stream. The status makes the error retryable, since the stream is opened again. */
function errorLineOf(event: unknown): PatinaError | undefined {
  const {
    error,
    code = "agent-unreachable",
    hint,
  } = (event ?? {}) as { error?: unknown; code?: string; hint?: string };
  return typeof error === "string" ? new PatinaError(code, error, { status: 503, hint }) : undefined;
}

/**
 * Emits a Node process warning, which the application can listen to or silence. Browsers report failed requests
 * themselves.
 */
export function warn({ message }: PatinaError): void {
  (globalThis as { process?: { emitWarning?: (text: string, type: string) => void } }).process?.emitWarning?.(
    `a stream keeps trying: ${message}`,
    "PatinaWarning",
  );
}

/**
 * Wraps a generator so that `return()` takes effect at once. A plain generator ignores it while waiting, so the wait is
 * aborted first.
 */
export function endable<T>(
  follower: Follower,
  start: (follower: Follower) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal,
): AsyncGenerator<T, void, void> {
  const consumerLeft = new AbortController();
  const generator = (async function* () {
    const linked = new LinkedController(follower.signal, signal, consumerLeft.signal);
    try {
      yield* start({ ...follower, signal: linked.signal });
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

/**
 * Opens a stream at one agent, and yields its lines. Throws if no response arrives within `withinMs`, or if the stream
 * later stays silent for too long.
 */
async function* open(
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

export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
  });
  signal?.throwIfAborted();
}
