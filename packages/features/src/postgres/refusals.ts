/**
 * Creates the errors with which the PostgreSQL listener rejects a statement. Each is an `AppError` with PostgreSQL's
 * error code (the SQLSTATE) in its details. In that form, the code survives the trip from the child process that runs
 * the query to the client's session.
 */
import { AppError } from "@patina/base";

export function sqlStateError(state: string, cause: string, hint: string): AppError {
  return new AppError("sql-error", cause, { hint, details: { state } });
}

/** The error for SQL that is valid in PostgreSQL, but for which the listener cannot produce the same result. */
export function unsupported(what: string, hint = "Use the SQL that ops/guide/reference/postgres.md lists."): AppError {
  return sqlStateError("0A000", `${what} is not supported`, hint);
}

export function tooComplex(what: string): AppError {
  return sqlStateError("54001", `the statement ${what}`, "Split it, or pass a long list as one array: = ANY($1).");
}
