/** Errors of a statement, with PostgreSQL's code in their details so that it survives the way out of a reader process. */
import { AppError } from "@patina/base";

export function refusal(state: string, cause: string, hint: string): AppError {
  return new AppError("sql-error", cause, { hint, details: { state } });
}

/** For what PostgreSQL would answer, and the listener cannot answer in the same way. */
export function unsupported(what: string, hint = "Use the SQL that ops/guide/integrate/postgres.md lists."): AppError {
  return refusal("0A000", `${what} is not supported`, hint);
}

export function tooComplex(what: string): AppError {
  return refusal("54001", `the statement ${what}`, "Split it, or pass a long list as one array: = ANY($1).");
}
