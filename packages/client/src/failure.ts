/** What a failed request means: whether it may have run, and so whether another agent may get it. */
import { PatinaError } from "./patina-error.js";

/** An agent gives these errors before it runs anything. */
const REFUSALS = ["not-ready", "too-many"];
/** Node's codes for a wrong URL, and for a connection that timed out or failed in its TLS handshake. */
const NOT_CONNECTED = /^UND_ERR_CONNECT_TIMEOUT$|CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$|^ERR_INVALID_URL$/;
/** Failures before the first byte of a request that have no code of their own. */
const UNSENT = /^bad port$|^unknown scheme$|before secure TLS connection was established/;

export interface Failure {
  readonly error: PatinaError;
  readonly mayHaveRun: boolean;
}

export function isRefusal({ code }: PatinaError): boolean {
  return REFUSALS.includes(code);
}

/** Of an error that `fetch` has thrown. Browsers give no cause, so there every request may have run. */
export function unanswered(url: string, thrown: unknown): Failure {
  const cause = thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
  const reason = cause instanceof Error ? cause.message : String(cause);
  return {
    error: new PatinaError("agent-unreachable", `${url} does not answer: ${reason}`),
    mayHaveRun: !isUnsent(cause),
  };
}

/** The error of a write that may have run. An agent's own error stays, since it says what happened. */
export function writeError(error: PatinaError): PatinaError {
  const { code, message, status } = error;
  if (code !== "agent-unreachable" && !(code === "http" && status >= 500)) return error;
  const hint = "The write may have been committed. Read the rows before you repeat it.";
  return new PatinaError("outcome-unknown", `outcome unknown: ${message}`, { status, hint });
}

function isUnsent(cause: unknown): boolean {
  if (cause instanceof AggregateError) return cause.errors.every(isUnsent); // One for each address of the host.
  if (!(cause instanceof Error)) return false;
  const { syscall, code = "", message } = cause as Error & { syscall?: string; code?: string };
  return syscall === "connect" || syscall === "getaddrinfo" || NOT_CONNECTED.test(code) || UNSENT.test(message);
}
