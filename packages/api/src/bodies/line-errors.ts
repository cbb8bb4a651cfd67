/**
 * Attributes the errors of a bulk load, whose body has one row per line, to the line and field that caused them, so
 * that the sender can find the mistake in a large file.
 */
import { AppError, type ErrorCode, type RowWrite } from "@patina/base";

/** Errors of a single line, which the sender has to correct. Others concern the whole load. */
export const LINE_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "bad-request",
  "sql-error",
  "row-too-large",
  "transaction-too-large",
  "version-mismatch",
  "not-owner",
]);

/** Adds the line number to an error, and also the faulty field if that can be identified with certainty. */
export function atLine(line: number, error: AppError, write?: RowWrite): AppError {
  const field = error.details["field"] ?? (write === undefined ? undefined : fieldNamed(error.message, write));
  return new AppError(error.code, error.message, {
    cause: error,
    hint: error.hint ?? "Correct the line.",
    details: { ...error.details, line, ...(field === undefined ? {} : { field }) },
  });
}

/**
 * Finds the column that violated a constraint. SQLite's message quotes the constraint's expression, so this returns the
 * row's column that the message mentions outside string literals, if there is exactly one.
 */
function fieldNamed(message: string, { values }: RowWrite): string | undefined {
  const words = new Set(message.replaceAll(/'[^']*'/g, " ").match(/\w+/g));
  const named = Object.keys(values).filter((column) => words.has(column));
  return named.length === 1 ? named[0] : undefined;
}
