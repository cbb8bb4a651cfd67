/** Streams of JSON lines that begin again when they break, at the next agent. */
import type { Ask } from "./agents.js";
import type { Caller } from "./calls.js";
import {
  errorIn,
  isDenial,
  isSetUpWrongly,
  isWebPage,
  moreTelling,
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
  /** Only for an app's list, which moves to a better agent when there is one. */
  readonly scout?: Scout;
}

const RETRY_MIN_MS = 100;
export const RETRY_MAX_MS = 5000;
/** Agents send a sign of life every 15 s. A stream that is silent for longer than this, or than its agent says, is opened again. */
const SILENT_MAX_MS = 35_000;
const OPEN_MAX_MS = 60_000;
/** How often an open stream lets its scout check whether a search is due. */
const LOOK_EVERY_MS = TRIAL_EVERY_MS / 4;

/** Yields what arrives together. Throws the statement's own errors, and a refusal once every address has refused. Reports all others. */
export async function* follow<T>(follower: Follower, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal, onRetry } = follower;
  /** The addresses whose latest answer was a refusal, and those that have failed in this round. Other streams reorder the agents too. */
  const [refusals, tried] = [new Map<string, PatinaError>(), new Set<string>()];
  let [hasOpened, failures] = [false, 0];
  let chosen: string | undefined;
  for (;;) {
    if (tried.size === agents.urls.length) tried.clear();
    const url = chosen ?? (stream.scout ? agents.preference : agents).urls.find((it) => !tried.has(it));
    if (url === undefined) throw noAgent();
    let error = new PatinaError("agent-unreachable", `${url} has ended the stream`);
    let isRefused = false;
    const leaving = new LinkedController(signal);
    const staying = { ...follower, signal: leaving.signal };
    const moveTo = (better: string): void => {
      chosen = better;
      leaving.abort();
    };
    chosen = undefined;
    try {
      // Each failure doubles the time, so that a live query with a slow first run still opens.
      const withinMs = Math.min(OPEN_MAX_MS, timeoutMs * 2 ** failures);
      if (stream.scout) void keepLooking(staying, url, stream.scout, moveTo);
      for await (const lines of open(staying, url, stream, withinMs)) {
        const events = lines.map((line): unknown => JSON.parse(line));
        const read = stream.read(events, url);
        [failures, hasOpened] = [0, true];
        for (const known of [refusals, tried]) known.clear();
        if (stream.scout && read.length > 0) agents.preference.noteAnswer(url);
        yield read; // The consumer throws if an error among the events will last.
        const told = errorLineOf(events.at(-1));
        if (told === undefined) continue;
        error = told;
        break;
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      if (leaving.signal.aborted) continue; // This agent works, and there is a better one.
      error = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
      chosen = stream.isMended?.(error) === true ? url : undefined;
      if (chosen !== undefined) continue; // This agent works, and the next request is another one.
      // A watch has no statement, so each of its errors may be that of one agent.
      if (!error.retryable && !isDenial(error) && error.status < 500 && !stream.scout) throw error;
      // Once the stream has been open, a wrong certificate or a maintenance page may be a passing fault.
      isRefused = error.status >= 300 ? !error.retryable : !hasOpened && (isSetUpWrongly(thrown) || isDenial(error));
    } finally {
      leaving.abort();
    }
    if (!isRefused) refusals.delete(url);
    else if (refusals.set(url, error).size === agents.urls.length) throw [...refusals.values()].reduce(moreTelling);
    if (onRetry !== undefined) onRetry(error);
    else if (failures === agents.urls.length) warn(error);
    agents.demote(url);
    tried.add(url);
    // An address that refuses must not lengthen the wait for the others. A round in which all refuse has thrown above.
    await pause(
      isRefused ? 0 : Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures) * (0.5 + Math.random() / 2),
      signal,
    );
    failures++;
  }
}

/** Ends with the caller's signal. */
async function keepLooking(caller: Caller, url: string, scout: Scout, moveTo: (url: string) => void): Promise<void> {
  const isOver = (): boolean => caller.signal?.aborted === true;
  while (!isOver()) {
    // A program may drop a generator without ending it. In a browser, a timer is a number.
    await new Promise((resolve) => (setTimeout(resolve, LOOK_EVERY_MS) as { unref?: () => void }).unref?.());
    const better = isOver() ? undefined : await scout.look(caller, url).catch(() => undefined);
    if (better !== undefined && !isOver()) moveTo(better);
  }
}

/** Opens a stream at one agent for a trial. Undefined if it ends without an event. */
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
  signal?: AbortSignal,
): AsyncGenerator<T, void, void> {
  const left = new AbortController();
  const generator = (async function* () {
    const over = new LinkedController(follower.signal, signal, left.signal);
    try {
      yield* start({ ...follower, signal: over.signal });
    } catch (thrown) {
      if (!left.signal.aborted) throw thrown;
    } finally {
      over.release();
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
  { agents, signal }: Caller,
  url: string,
  stream: Pick<Stream<unknown>, "next" | "onOpen">,
  withinMs: number,
): AsyncGenerator<string[], void, void> {
  const over = new LinkedController(signal);
  const abortAfter = (ms: number): ReturnType<typeof setTimeout> =>
    setTimeout(() => over.abort(new Error(`silent for ${ms} ms`)), ms);
  let silence = abortAfter(withinMs);
  try {
    const response = await agents.fetch(url, stream.next(), over.signal);
    if (response.status >= 300) throw errorIn(response, await response.text());
    if (isWebPage(response.headers)) throw webPageAt(url, response.status);
    clearTimeout(silence);
    const silentMaxMs = Number(response.headers.get("patina-silent-max-ms")) || SILENT_MAX_MS;
    silence = abortAfter(silentMaxMs);
    stream.onOpen?.(response.headers);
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
