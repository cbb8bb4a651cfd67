/**
 * Opens one streaming HTTP connection to one agent, and reads its JSON lines. A frozen agent or a broken network does
 * not close the connection, so a timer aborts it after too much silence. Reconnecting is the job of `streams.ts`.
 */
import type { Ask } from "./agents.js";
import type { Caller } from "./calls.js";
import { errorIn, isWebPage, webPageAt } from "./failure.js";
import { linesOf } from "./lines.js";
import { TRIAL_WITHIN_MS } from "./preference.js";
import { LinkedController } from "./signals.js";

export interface StreamRequest {
  /** Builds the request for the next connection, which may resume after the last line. */
  readonly next: () => Ask;
  readonly onOpen?: (headers: Headers) => void;
}

/**
 * Agents send a keep-alive every 15 s. A stream is reopened after this much silence, unless its agent specifies another
 * limit.
 */
const SILENT_MAX_MS = 35_000;

/**
 * Opens a stream at one agent, and yields its lines. Throws if no response arrives within `withinMs`, or if the stream
 * later stays silent for too long.
 */
export async function* openStream(
  { agents, signal }: Caller,
  url: string,
  stream: StreamRequest,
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
