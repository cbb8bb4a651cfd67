/** Lets a registrar start before its agent, as after a boot or in a chart's first installation. */
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, ERRORS } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Say } from "./say.js";

const RETRY_AFTER_MS = 1000;
const LOG_EVERY_MS = 60_000;
/** Node's codes for a socket, name, host or listener that is not there yet, or has just gone. */
const ABSENT =
  /^(ENOENT|ENOTFOUND|EAI_AGAIN|EAGAIN|EADDRNOTAVAIL|ENETUNREACH|EHOST(UNREACH|DOWN)|ETIMEDOUT|ECONN(REFUSED|RESET)|EPIPE)$/;
/** The client's own timeouts have no code. */
const SILENT = /^(timeout after|no connection within) /;

/** Repeats `ask` for as long as the agent is away or not ready, and throws any other error. Undefined after `stop`. */
export async function waitForAgent<T>(ask: () => Promise<T>, say: Say, stop: AbortSignal): Promise<T | undefined> {
  for (let saidAtMs = -Infinity; !stop.aborted;) {
    try {
      const answer = await ask();
      return stop.aborted ? undefined : answer;
    } catch (thrown) {
      if (!isTemporary(thrown)) throw thrown;
      if (monotonicMs() - saidAtMs >= LOG_EVERY_MS) {
        say(`waiting for the agent: ${asAppError(thrown).message}`, "warning");
        saidAtMs = monotonicMs();
      }
    }
    await delay(RETRY_AFTER_MS, undefined, { signal: stop }).catch(() => undefined); // It has been stopped.
  }
  return undefined;
}

/** An untrusted certificate, a forbidden socket and a wrong URL also count as an unreachable agent, but no wait ends them. */
function isTemporary(thrown: unknown): boolean {
  const { code, cause } = asAppError(thrown);
  if (code !== "agent-unreachable") return [429, 503].includes(ERRORS[code].http);
  return errorsIn(cause).some(({ code: errno = "", message }) => ABSENT.test(errno) || SILENT.test(message));
}

/** A host with several addresses gives one error for each. */
function errorsIn(cause: unknown): NodeJS.ErrnoException[] {
  if (cause instanceof AggregateError) return cause.errors.flatMap(errorsIn);
  return cause instanceof Error ? [cause, ...errorsIn(cause.cause)] : [];
}
