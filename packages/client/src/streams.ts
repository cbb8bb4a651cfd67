/**
 * Keeps the client's streams of JSON lines, which are watches and live queries, running across failures. `follow`
 * connects to an agent, yields its events until the connection ends, and then acts on the reason:
 *
 * - A watch has found a better agent: connect to that agent at once.
 * - The stream can fix its request, such as a live query that the agent has forgotten: ask the same agent again.
 * - The SQL statement is wrong, or the application has aborted: throw.
 * - Anything else: report the error, pause, and try the next agent. Throw once every agent has rejected the request.
 */
import type { Caller } from "./calls.js";
import { isDenial, unanswered } from "./failure.js";
import { PatinaError } from "./patina-error.js";
import { Reconnects, type RetryListener } from "./reconnects.js";
import type { Scout } from "./scout.js";
import { LinkedController, pause } from "./signals.js";
import { openStream, type StreamRequest } from "./stream-connection.js";

/** The client's settings for a stream. */
export interface Follower extends Caller {
  /** Called before each reconnect. If undefined, one warning is printed per outage. */
  readonly onRetry: RetryListener | undefined;
}

export interface Stream<T> extends StreamRequest {
  /** Converts a batch of events into the values to yield. Throwing counts as a failure of the agent at `url`. */
  readonly read: (events: readonly unknown[], url: string) => T[];
  /** Returns true if the stream has changed its next request so that this error will not recur. */
  readonly tryToFixRequest?: (error: PatinaError) => boolean;
  /** Searches for a better agent in the background. Only a watch has one. */
  readonly scout?: Scout;
}

/** Yields events in the batches in which they arrive. */
export async function* follow<T>(follower: Follower, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal, onRetry } = follower;
  const isWatch = stream.scout !== undefined;
  const reconnects = new Reconnects(agents, onRetry);
  /** If set, the next attempt goes to this agent instead of the next one in order. */
  let forcedUrl: string | undefined;
  for (;;) {
    // A watch follows the user's order of preference, whereas a live query stays with the agent that last worked.
    const url = reconnects.chooseAgent(isWatch ? agents.preference.urls : agents.urls, forcedUrl);
    forcedUrl = undefined;

    // Read until the connection ends. This error is reported unless a more specific one replaces it.
    let error = new PatinaError("agent-unreachable", `${url} has ended the stream`);
    let isRejection = false; // True if retrying at this agent cannot help, as with an invalid token.
    const attempt = new LinkedController(signal);
    const attemptCaller = { ...follower, signal: attempt.signal };
    const switchToBetterAgent = (betterUrl: string): void => {
      forcedUrl = betterUrl;
      attempt.abort(); // Makes the read below throw.
    };
    try {
      void stream.scout?.searchUntilAborted(attemptCaller, url, switchToBetterAgent);
      for await (const lines of openStream(attemptCaller, url, stream, reconnects.openTimeoutMs(timeoutMs))) {
        const events = lines.map((line): unknown => JSON.parse(line));
        const values = stream.read(events, url);
        reconnects.noteReceived();
        if (isWatch && values.length > 0) agents.preference.noteAnswer(url);
        yield values; // The consumer throws if the events include a permanent error.
        const closingError = parseErrorLine(events.at(-1));
        if (closingError !== undefined) {
          error = closingError;
          break;
        }
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      const hasFoundBetterAgent = attempt.signal.aborted;
      if (hasFoundBetterAgent) continue;
      error = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
      if (stream.tryToFixRequest?.(error) === true) {
        forcedUrl = url;
        continue;
      }
      // A watch has no SQL statement that could be at fault, so any of its errors may be specific to one agent.
      if (!isWatch && isStatementAtFault(error)) throw error;
      isRejection = reconnects.isRejection(error, thrown);
    } finally {
      attempt.abort();
    }

    // This throws, and so ends the loop, once every agent has rejected the request.
    const pauseMs = reconnects.noteFailure(url, error, isRejection);
    await pause(pauseMs, signal);
  }
}

/** An agent says in its last line why it ends a stream. Status 503 marks the error as retryable. */
function parseErrorLine(event: unknown): PatinaError | undefined {
  const line = (event ?? {}) as { error?: unknown; code?: string; hint?: string };
  const { error, code = "agent-unreachable", hint } = line;
  return typeof error === "string" ? new PatinaError(code, error, { status: 503, hint }) : undefined;
}

/** Whether the error is neither the agent's failure nor a denial, such as of a token that another agent may accept. */
function isStatementAtFault(error: PatinaError): boolean {
  const hasAgentFailed = error.retryable || error.status >= 500;
  return !hasAgentFailed && !isDenial(error);
}
