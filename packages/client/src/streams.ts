/**
 * Keeps the client's long-lived requests running across failures: watches of an app's endpoints, and live SQL queries.
 * Each pass of the loop in `follow` connects to one agent, and yields its events until the connection ends.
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
  /** Tries to change the stream's next request so that this error will not recur. Returns true if it succeeds. */
  readonly tryToFixRequest?: (error: PatinaError) => boolean;
  /** Searches for a better agent in the background. A watch has a scout, and a live query has none. */
  readonly scout?: Scout;
}

/** Yields the stream's values in batches as they arrive, and reconnects whenever the connection ends. */
export async function* follow<T>(follower: Follower, stream: Stream<T>): AsyncGenerator<T[], void, void> {
  const { agents, timeoutMs, signal, onRetry } = follower;
  const isWatch = stream.scout !== undefined;
  const reconnects = new Reconnects(agents, onRetry);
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
    const attemptCaller = { ...follower, signal: attempt.signal };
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
