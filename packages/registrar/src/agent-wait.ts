/**
 * The registrar (`patina register`) writes a host's services to its agent, but may start before that agent does, as
 * after a reboot or in the first installation of a Helm chart. This file retries a request while the agent is down or
 * not ready. Errors that waiting cannot fix, such as a rejected token, are thrown at once.
 */
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, ERRORS } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Say } from "./say.ts";

const RETRY_AFTER_MS = 1000;
const LOG_EVERY_MS = 60_000;
/** Node's error codes for a socket, name, host or listener that does not exist yet, or has just gone away. */
const ABSENCE_CODES =
  /^(ENOENT|ENOTFOUND|EAI_AGAIN|EAGAIN|EADDRNOTAVAIL|ENETUNREACH|EHOST(UNREACH|DOWN)|ETIMEDOUT|ECONN(REFUSED|RESET)|EPIPE)$/;
/** The API client's own timeouts have no error code, so they are recognised by their message. */
const TIMED_OUT = /^(timeout after|no connection within) /;

/**
 * Retries `ask` while the agent is down or not ready, and throws any other error. Returns undefined once `stop` is
 * aborted.
 */
export async function waitForAgent<T>(ask: () => Promise<T>, say: Say, stop: AbortSignal): Promise<T | undefined> {
  for (let loggedAtMs = -Infinity; !stop.aborted;) {
    try {
      const answer = await ask();
      return stop.aborted ? undefined : answer;
    } catch (thrown) {
      if (!isTemporary(thrown)) throw thrown;
      if (monotonicMs() - loggedAtMs >= LOG_EVERY_MS) {
        say(`waiting for the agent: ${asAppError(thrown).message}`, "warning");
        loggedAtMs = monotonicMs();
      }
    }
    await delay(RETRY_AFTER_MS, undefined, { signal: stop }).catch(() => undefined); // An abort ends the pause.
  }
  return undefined;
}

/**
 * `agent-unreachable` also covers an untrusted certificate, a forbidden socket and a wrong URL. Waiting does not fix
 * those, so the underlying error decides.
 */
function isTemporary(thrown: unknown): boolean {
  const { code, cause } = asAppError(thrown);
  if (code !== "agent-unreachable") return [429, 503].includes(ERRORS[code].http);
  return errorsIn(cause).some(({ code: errno = "", message }) => ABSENCE_CODES.test(errno) || TIMED_OUT.test(message));
}

/** Flattens an error and its causes. Connecting to a host with several addresses gives one error for each. */
function errorsIn(cause: unknown): NodeJS.ErrnoException[] {
  if (cause instanceof AggregateError) return cause.errors.flatMap(errorsIn);
  return cause instanceof Error ? [cause, ...errorsIn(cause.cause)] : [];
}
