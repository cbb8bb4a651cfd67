/** What a failed request means: whether it may have run, and so whether another agent may get it. */
import { errorOf, PatinaError } from "./patina-error.js";

/** An agent gives these errors before it runs anything. It calls itself unreachable once its host is revoked. */
const REFUSALS = ["not-ready", "too-many", "agent-unreachable"];
/** An agent gives these errors before it runs anything, and they concern only itself or its cluster. */
const DENIALS = ["credential-missing", "credential-refused", "right-missing", "origin-refused"];
/** Node's codes for a certificate that it does not accept. */
const UNTRUSTED = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/;
/** Node's code and messages for a URL that it cannot use. */
const WRONG_URL = /^ERR_INVALID_URL$|^bad port$|^unknown scheme$/;
/** Other failures before the first byte of a request. */
const UNSENT = /^UND_ERR_CONNECT_TIMEOUT$|before secure TLS connection was established/;

export interface Failure {
  readonly error: PatinaError;
  readonly mayHaveRun: boolean;
}

/** A `fetch` throws this if it knows that no byte of the request has left. */
export class NotSent extends Error {}

/** Of an error that an agent has answered with. */
export function isRefusal({ code }: PatinaError): boolean {
  return REFUSALS.includes(code);
}

/** True if this address turns the request away, although another one may accept it. The code `http` is of a server that is no agent. */
export function isDenial({ code, status, retryable }: PatinaError): boolean {
  const lacksRoute = status === 404 && code === "bad-request";
  return !retryable && (code === "http" || lacksRoute || status === 401 || DENIALS.includes(code));
}

/** Of the errors of two addresses, the one to throw: an agent's own says more than a proxy's page, and that says more than silence. */
export function moreTelling(earlier: PatinaError | undefined, later: PatinaError): PatinaError {
  const rankOf = ({ status, code, retryable }: PatinaError): number =>
    status === 0 ? 0 : 1 + Number(code !== "http") * (retryable ? 2 : 1);
  return earlier === undefined || rankOf(later) >= rankOf(earlier) ? later : earlier;
}

/** A proxy may answer in the agent's place with a page of its own, and call that a success. */
export function isWebPage(headers: Headers): boolean {
  return /^text\/html/i.test(headers.get("content-type") ?? "");
}

export function webPageAt(url: string, status: number): PatinaError {
  const hint = "Name the address of an agent's API, or check the routes of the proxy in front of it.";
  return new PatinaError("http", `${url} answers with a web page instead of Patina's API`, { status, hint });
}

/** An agent that has not caught up may not know a valid token yet, so its refusal is not the last word. */
export function errorIn({ status, headers }: Pick<Response, "status" | "headers">, text: string): PatinaError {
  const error = errorOf(status, text);
  if (status !== 401 || headers.get("patina-caught-up") !== "false") return error;
  const hint = "Ask another agent, or again in a moment.";
  return new PatinaError("not-ready", `the agent has not caught up, and says: ${error.message}`, { status: 503, hint });
}

/** Of an error that `fetch` has thrown. Browsers give no cause, so there every request may have run. */
export function unanswered(url: string, thrown: unknown): Failure {
  const cause = causeOf(thrown);
  const reason = reasonOf(cause);
  return {
    error: new PatinaError("agent-unreachable", `${url} does not answer: ${reason}`, { hint: remedyOf(cause), cause }),
    mayHaveRun: !(thrown instanceof NotSent || isUnsent(cause)),
  };
}

/** True for an error of `fetch` that lasts until the program is changed. */
export function isSetUpWrongly(thrown: unknown): boolean {
  return remedyOf(causeOf(thrown)) !== undefined;
}

export function noAgent(): PatinaError {
  return new PatinaError("bad-request", "name at least one agent", { status: 400 });
}

/** The error of a write that may have run. An agent's own error stays, since it says what happened. */
export function writeError(error: PatinaError): PatinaError {
  const { code, message, status } = error;
  if (code !== "agent-unreachable" && !(code === "http" && (status >= 500 || status < 300))) return error;
  const hint = "The write may have been committed. Read the rows before you repeat it.";
  return new PatinaError("outcome-unknown", `outcome unknown: ${message}`, { status, hint });
}

function causeOf(thrown: unknown): unknown {
  return thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
}

/** A connection to a name with several addresses fails with one error for each, and no message. */
function reasonOf(cause: unknown): string {
  if (cause instanceof AggregateError && cause.message === "") return cause.errors.map(reasonOf).join(", ");
  return cause instanceof Error ? cause.message : String(cause);
}

function remedyOf(cause: unknown): string | undefined {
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
  return isUnconnected || remedyOf(cause) !== undefined;
}
