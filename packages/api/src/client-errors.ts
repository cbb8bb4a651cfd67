/**
 * Translates failed API calls into errors for operators. `PatinaClient` is built on the published client library, which
 * throws `PatinaError`. Commands and agents use `AppError` instead, and these functions convert to it and add a hint
 * with the remedy.
 */
import { AppError, messageOf } from "@patina/base";
import { PatinaError, unanswered } from "@patina/client/transport";
import { errorOf } from "./problem.ts";

/** Matches OpenSSL's messages for a certificate from an unknown CA. */
const UNTRUSTED = /self-signed certificate|unable to verify the first certificate|unable to get local issuer/;

/** Whether a call failed because this process does not know the agent's CA. The agent itself may well be running. */
export function isUntrusted(thrown: unknown): boolean {
  return UNTRUSTED.test(messageOf(thrown));
}

/**
 * Wraps a local error, such as an unreadable credential, so that the client library does not try another agent.
 * `appErrorOf` unwraps it again.
 */
export function wrapLocalError(cause: unknown): PatinaError {
  return new PatinaError(LOCAL_ERROR_CODE, messageOf(cause), { status: 400, cause });
}

/** The error code that marks a wrapped local error. */
const LOCAL_ERROR_CODE = "own";

/** Converts whatever a call has thrown. Anything but a `PatinaError` is treated as a failure to get a response. */
export function appErrorOf(thrown: unknown, url: string, path: string): unknown {
  const { code, message, status, hint, cause } = thrown instanceof PatinaError ? thrown : unanswered(url, thrown).error;
  if (code === LOCAL_ERROR_CODE) return cause;
  // Released commands report a write with an unknown outcome as `agent-unreachable`, and their users rely on that code.
  if (code === "outcome-unknown") return new AppError("agent-unreachable", message, hint === undefined ? {} : { hint });
  // Status 0 means that no response has arrived.
  if (status === 0) return cause instanceof AppError ? cause : unreachable(message, cause);
  // The code `http` means that the response had no error document. Otherwise, `cause` is that document.
  if (code === "http") return new AppError("internal", `${url}${path} answered ${status}`);
  return errorOf({ ...(cause as object | undefined), code, detail: message, hint }, message);
}

/** Whether the agent lacks the requested route. A 404 for an unknown worker, app or row has a different error code. */
export function isMissingRoute(thrown: unknown): thrown is PatinaError {
  return thrown instanceof PatinaError && thrown.status === 404 && thrown.code === "bad-request";
}

/** The error for a route that this release declares, but that the agent at `url` does not serve. */
export function missingRoute(url: string, { message }: PatinaError): AppError {
  return new AppError("bad-request", `${url} runs an older release, or belongs to the other tier (${message})`, {
    hint: "Run `patina status`, which names the agents that need an upgrade.",
  });
}

export function brokenOff(url: string, why: unknown): AppError {
  const reason = messageOf(why instanceof Error && why.cause instanceof Error ? why.cause : why);
  return unreachable(`${url} broke off in the middle of its answer: ${reason}`, why);
}

export function notJson(url: string, path: string): AppError {
  return unreachable(`${url} answered ${path} with text that is not JSON`, undefined);
}

function unreachable(message: string, cause: unknown): AppError {
  const hint = UNTRUSTED.test(message)
    ? "Provide the cluster's CA: set PATINA_IDENTITY to a directory from `patina tls client`, or PATINA_CA to a ca.crt."
    : "Check that the agent is running. `patina members` shows which agents are up.";
  return new AppError("agent-unreachable", message, { cause, hint });
}
