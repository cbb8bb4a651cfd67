/**
 * Classifies the client's failed requests, so that it can decide whether to try another agent. The key question is
 * whether the request may have run, because a write must not be applied twice. It cannot have run in three cases:
 *
 * - It was never sent, for example because no connection could be opened.
 * - It got a _refusal_: the agent cannot serve anyone right now, for example because it is starting.
 * - It got a _denial_ from an agent: the agent does not accept this client, for example because of its token.
 *
 * An error with the code `http` stands for a response that came from something other than an agent, such as a proxy.
 */
import { errorOf, PatinaError } from "./patina-error.ts";

/**
 * An agent returns these errors before it runs anything. It returns `agent-unreachable` itself once its host has been
 * revoked.
 */
const REFUSALS = ["not-ready", "too-many", "agent-unreachable"];
/**
 * These errors also come before anything runs. They apply only to that agent or its cluster, so another agent may
 * accept the request.
 */
const DENIALS = ["credential-missing", "credential-refused", "right-missing", "origin-refused"];
/** Node's codes for a certificate that it does not accept. */
const UNTRUSTED = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/;
/** Node's code and messages for a URL that it cannot use. */
const WRONG_URL = /^ERR_INVALID_URL$|^bad port$|^unknown scheme$/;
/** Other failures that occur before the first byte of a request is sent. */
const UNSENT = /^UND_ERR_CONNECT_TIMEOUT$|before secure TLS connection was established/;

export interface Failure {
  readonly error: PatinaError;
  readonly mayHaveRun: boolean;
}

/** A `fetch` implementation throws this if it knows that no byte of the request was sent. */
export class NotSent extends Error {}

/** Whether the agent was unable to serve the request, and ran nothing. Use it only for errors from a response. */
export function isRefusal({ code }: PatinaError): boolean {
  return REFUSALS.includes(code);
}

/** Whether the agent or proxy at this address rejects the request, although another address might accept it. */
export function isDenial({ code, status, retryable }: PatinaError): boolean {
  // An agent responds like this to a route that it does not serve.
  const lacksRoute = status === 404 && code === "bad-request";
  return !retryable && (code === "http" || lacksRoute || status === 401 || DENIALS.includes(code));
}

/**
 * Chooses which of two addresses' errors to throw. An agent's own error is more informative than a proxy's, which is
 * more informative than no response.
 */
export function moreInformative(earlier: PatinaError | undefined, later: PatinaError): PatinaError {
  // Status 0 means no response. A retryable error ranks highest, because the call could still succeed later.
  const rankOf = ({ status, code, retryable }: PatinaError): number => {
    if (status === 0) return 0;
    if (code === "http") return 1;
    return retryable ? 3 : 2;
  };
  return earlier === undefined || rankOf(later) >= rankOf(earlier) ? later : earlier;
}

/** Detects an HTML page, which a proxy may return in place of the agent's response, even with a success status. */
export function isWebPage(headers: Headers): boolean {
  return /^text\/html/i.test(headers.get("content-type") ?? "");
}

export function webPageAt(url: string, status: number): PatinaError {
  const hint = "Name the address of an agent's API, or check the routes of the proxy in front of it.";
  return new PatinaError("http", `${url} answers with a web page instead of Patina's API`, { status, hint });
}

/**
 * Converts an error response. An agent that has not caught up may not know a valid token yet, so its 401 becomes a
 * retryable `not-ready`.
 */
export function errorIn({ status, headers }: Pick<Response, "status" | "headers">, text: string): PatinaError {
  const error = errorOf(status, text);
  if (status !== 401 || headers.get("patina-caught-up") !== "false") return error;
  const hint = "Ask another agent, or try again in a moment.";
  return new PatinaError("not-ready", `the agent has not caught up, and says: ${error.message}`, { status: 503, hint });
}

/**
 * Classifies an error that `fetch` has thrown. Browsers do not reveal the cause, so there every request counts as
 * possibly run.
 */
export function unanswered(url: string, thrown: unknown): Failure {
  const cause = causeOf(thrown);
  const reason = reasonOf(cause);
  return {
    error: new PatinaError("agent-unreachable", `${url} does not answer: ${reason}`, { hint: setupHint(cause), cause }),
    mayHaveRun: !(thrown instanceof NotSent || isUnsent(cause)),
  };
}

/**
 * Whether an error from `fetch` is a configuration mistake that retrying cannot fix, such as an invalid URL or an
 * untrusted certificate.
 */
export function isSetUpWrongly(thrown: unknown): boolean {
  return setupHint(causeOf(thrown)) !== undefined;
}

export function noAgent(): PatinaError {
  return new PatinaError("bad-request", "name at least one agent", { status: 400 });
}

/**
 * Chooses the error to throw for a write that may have run. An unreachable agent or an unclear response from a proxy
 * becomes `outcome-unknown`. Any other error is kept, because it says what happened.
 */
export function writeError(error: PatinaError): PatinaError {
  const { code, message, status } = error;
  // A proxy's server error, or a web page with a success status, does not say whether the agent received the write.
  const isUnclearProxyResponse = code === "http" && (status >= 500 || status < 300);
  if (code !== "agent-unreachable" && !isUnclearProxyResponse) return error;
  const hint = "The write may have been committed. Read the rows before you repeat it.";
  return new PatinaError("outcome-unknown", `outcome unknown: ${message}`, { status, hint });
}

function causeOf(thrown: unknown): unknown {
  return thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
}

/**
 * If a host name has several addresses, a failed connection has no message of its own, but one nested error per
 * address.
 */
function reasonOf(cause: unknown): string {
  if (cause instanceof AggregateError && cause.message === "") return cause.errors.map(reasonOf).join(", ");
  return cause instanceof Error ? cause.message : String(cause);
}

/** Returns a hint for an untrusted certificate or an invalid URL, and undefined for any other error. */
function setupHint(cause: unknown): string | undefined {
  if (!(cause instanceof Error)) return undefined;
  const { code = "", message } = cause as Error & { code?: unknown };
  if (UNTRUSTED.test(String(code)))
    return "Pass the cluster's ca.crt as ca, and use a name that the agent's certificate has.";
  return WRONG_URL.test(String(code)) || WRONG_URL.test(message) ? "Write it like https://worker-1:8080." : undefined;
}

function isUnsent(cause: unknown): boolean {
  if (cause instanceof AggregateError) return cause.errors.every(isUnsent); // One for each address of the host.
  if (!(cause instanceof Error)) return false;
  const { syscall, code = "", message } = cause as Error & { syscall?: string; code?: string };
  const isUnconnected = syscall === "connect" || syscall === "getaddrinfo" || UNSENT.test(code) || UNSENT.test(message);
  const hasBadUrlOrCertificate = setupHint(cause) !== undefined;
  return isUnconnected || hasBadUrlOrCertificate;
}
