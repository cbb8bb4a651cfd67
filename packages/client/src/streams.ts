/** Streams of JSON lines that begin again when they break, at the next agent. */
import { anyOf, type Ask } from "./agents.js";
import type { Caller } from "./calls.js";
import { errorIn, isSetUpWrongly, noAgent, unanswered } from "./failure.js";
import { linesOf } from "./lines.js";
import { PatinaError } from "./patina-error.js";
import { TRIAL_EVERY_MS, TRIAL_WITHIN_MS } from "./preference.js";

export interface Follower extends Caller {
  /** Undefined to warn once for each outage. */
  readonly onRetry: ((error: PatinaError) => void) | undefined;
}

export interface Stream<T> {
  /** The next request, which may continue after the last line. */
  readonly next: () => Ask;
  readonly onOpen?: (headers: Headers) => void;
  /** Turns the events that arrive together into what the stream yields. An error counts as one of the agent at `url`. */
  readonly read: (events: readonly unknown[], url: string) => T[];
  /** True if the next request will not meet this error again. */
  readonly isMended?: (error: PatinaError) => boolean;
  /** Only for an app's list, which returns to the agent that was named first: what to ask there, and the first event that shows it is back. */
  readonly trial?: { readonly ask: Ask; readonly isPassed: (event: unknown) => boolean };
}

const RETRY_MIN_MS = 100;
export const RETRY_MAX_MS = 5000;
/** Agents send a sign of life every 15 s. A stream that is silent for longer than this, or than its agent says, is opened again. */
const SILENT_MAX_MS = 35_000;
const OPEN_MAX_MS = 60_000;
/** How often an open stream looks whether a trial is due, or another call's trial has passed. */
const LOOK_BACK_EVERY_MS = TRIAL_EVERY_MS / 4;

/** Yields what arrives together. Throws errors that another try cannot mend, and reports all others. */
export async function* follow<T>(follower: Follower, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal, onRetry } = follower;
  /** Undefined once the stream has been open: a wrong certificate may then be a passing fault. */
  let unusable: Set<string> | undefined = new Set();
  for (let failures = 0; ; failures++) {
    const [url] = stream.trial === undefined ? agents.urls : agents.preference.urls;
    if (url === undefined) throw noAgent();
    let error = new PatinaError("agent-unreachable", `${url} has ended the stream`);
    const leaving = new AbortController();
    const staying = { ...follower, signal: anyOf(signal, leaving.signal) };
    const looking = stream.trial && lookBack(staying, url, stream.trial, leaving);
    try {
      // Each failure doubles the time, so that a live query with a slow first run still opens.
      for await (const lines of open(staying, url, stream, Math.min(OPEN_MAX_MS, timeoutMs * 2 ** failures))) {
        const events = lines.map((line): unknown => JSON.parse(line));
        const read = stream.read(events, url);
        [failures, unusable] = [0, undefined];
        if (stream.trial !== undefined && read.length > 0) agents.preference.noteAnswer(url);
        yield read; // The consumer throws if an error among the events will last.
        const told = errorLineOf(events.at(-1));
        if (told === undefined) continue;
        error = told;
        break;
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      if (leaving.signal.aborted) continue; // This agent works, and a better one is back.
      error = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
      if (stream.isMended?.(error) === true) continue; // This agent works, and the next request is another one.
      if (!error.retryable) throw error;
      if (isSetUpWrongly(thrown) && unusable?.add(url).size === agents.urls.length) throw error;
    } finally {
      clearInterval(looking);
      leaving.abort();
    }
    if (onRetry !== undefined) onRetry(error);
    else if (failures === agents.urls.length) warn(error);
    agents.demote(url);
    await pause(Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures) * (0.5 + Math.random() / 2), signal);
  }
}

/** Aborts `leaving` once an agent that was named before `url` answers again. */
function lookBack(
  follower: Follower,
  url: string,
  { ask, isPassed }: NonNullable<Stream<unknown>["trial"]>,
  leaving: AbortController,
): ReturnType<typeof setInterval> {
  const { preference } = follower.agents;
  const answers = async (better: string): Promise<boolean> => {
    for await (const [first] of open(follower, better, { next: () => ask }, TRIAL_WITHIN_MS))
      if (first !== undefined) return isPassed(JSON.parse(first));
    return false;
  };
  const timer = setInterval(() => {
    if (preference.hasBetter(url)) leaving.abort();
    else void preference.tryBetter(url, answers);
  }, LOOK_BACK_EVERY_MS);
  // A program may drop a generator without ending it. In a browser, a timer is a number.
  (timer as { unref?: () => void }).unref?.();
  return timer;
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

/** Node's own warning, which a program can listen to or silence. Browsers report failed requests themselves. */
export function warn({ message }: PatinaError): void {
  (globalThis as { process?: { emitWarning?: (text: string, type: string) => void } }).process?.emitWarning?.(
    `a stream keeps trying: ${message}`,
    "PatinaWarning",
  );
}

/** A generator ignores `return()` while it waits, so this one first aborts the wait. */
export function endable<T>(
  follower: Follower,
  start: (follower: Follower) => AsyncGenerator<T, void, void>,
): AsyncGenerator<T, void, void> {
  const left = new AbortController();
  const generator = (async function* () {
    try {
      yield* start({ ...follower, signal: anyOf(follower.signal, left.signal) });
    } catch (thrown) {
      if (!left.signal.aborted) throw thrown;
    }
  })();
  const end = generator.return.bind(generator);
  generator.return = async () => {
    left.abort();
    return end();
  };
  return generator;
}

async function* open(
  { agents, signal }: Follower,
  url: string,
  { next, onOpen }: Pick<Stream<unknown>, "next" | "onOpen">,
  withinMs: number,
): AsyncGenerator<string[], void, void> {
  const over = new AbortController();
  const abortAfter = (ms: number): ReturnType<typeof setTimeout> =>
    setTimeout(() => over.abort(new Error(`silent for ${ms} ms`)), ms);
  let silence = abortAfter(withinMs);
  try {
    const response = await agents.fetch(url, next(), anyOf(signal, over.signal));
    if (response.status >= 300) throw errorIn(response, await response.text());
    clearTimeout(silence);
    const silentMaxMs = Number(response.headers.get("patina-silent-max-ms")) || SILENT_MAX_MS;
    silence = abortAfter(silentMaxMs);
    onOpen?.(response.headers);
    for await (const lines of linesOf(response)) {
      clearTimeout(silence);
      silence = abortAfter(silentMaxMs);
      yield lines;
    }
  } finally {
    clearTimeout(silence);
    over.abort();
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
