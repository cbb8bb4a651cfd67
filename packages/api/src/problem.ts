/**
 * Converts between Patina's errors and the JSON in which the HTTP API reports them, a _problem document_ (RFC 9457).
 * Besides the standard fields, each document has a stable `code` for programs, and usually a `hint` with the remedy.
 * The server sends `problemResponse`, and clients turn the document back into an error with `errorOf`.
 */
import { AppError, asAppError, type ErrorCode, ERRORS, shortened } from "@patina/base";

const PROBLEM_TYPE = "application/problem+json";

const TYPE_PREFIX = "urn:patina:error:";

export interface Problem {
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: ErrorCode;
  readonly hint?: string;
  readonly [extension: string]: unknown;
}

export function problemOf(thrown: unknown): Problem {
  const error = asAppError(thrown);
  return {
    ...error.details,
    type: TYPE_PREFIX + error.code,
    title: error.code.replaceAll("-", " "),
    status: ERRORS[error.code].http,
    detail: shortened(error.message),
    code: error.code,
    ...(error.hint === undefined ? {} : { hint: error.hint }),
  };
}

export function problemResponse(thrown: unknown, extensions: Readonly<Record<string, unknown>> = {}): Response {
  const problem = { ...problemOf(thrown), ...extensions };
  return new Response(JSON.stringify(problem), { status: problem.status, headers: headersOf(problem) });
}

/** Adds the headers that RFC 6750 and RFC 9110 define for authentication errors and rate limits. */
function headersOf({ status, code, right, retry_after: retryAfter }: Problem): Record<string, string> {
  const headers: Record<string, string> = { "content-type": PROBLEM_TYPE };
  if (code === "credential-missing") headers["www-authenticate"] = 'Bearer realm="patina"';
  else if (status === 401) headers["www-authenticate"] = 'Bearer realm="patina", error="invalid_token"';
  if (code === "right-missing") {
    headers["www-authenticate"] = `Bearer realm="patina", error="insufficient_scope", scope="${String(right)}"`;
  }
  if (typeof retryAfter === "number") headers["retry-after"] = String(retryAfter);
  return headers;
}

/** Converts a problem document back to an error, for clients. */
export function errorOf(problem: unknown, fallback: string): AppError {
  const {
    type: _type,
    title: _title,
    status: _status,
    code,
    detail,
    hint,
    ...extensions
  } = (problem ?? {}) as Partial<Problem>;
  const knownCode = code !== undefined && Object.hasOwn(ERRORS, code) ? code : "internal";
  const details = Object.fromEntries(
    Object.entries(extensions).filter((it): it is [string, string | number] => /^(string|number)$/.test(typeof it[1])),
  );
  return new AppError(knownCode, detail ?? fallback, { details, ...(hint === undefined ? {} : { hint }) });
}
