/**
 * Converts Patina's and SQLite's errors into errors for PostgreSQL clients. Each one gets a five-character SQLSTATE
 * code (`state`), because drivers decide how to react by that code rather than by the message.
 */
import { asAppError, type ErrorCode } from "@patina/base";

export class PostgresError extends Error {
  readonly state: string;
  readonly hint: string | undefined;

  constructor(state: string, message: string, hint: string | undefined) {
    super(message);
    this.state = state;
    this.hint = hint;
  }
}

const BY_CODE: Partial<Record<ErrorCode, string>> = {
  "sql-error": "22000",
  "sql-not-allowed": "25006",
  "sql-deadline": "57014",
  "sql-memory": "53200",
  "row-too-large": "54000",
  "too-many": "53000",
  "not-ready": "57P03",
  "credential-missing": "28P01",
  "credential-refused": "28P01",
  "right-missing": "42501",
};

const BY_MESSAGE: readonly (readonly [RegExp, string])[] = [
  [/^no such table/, "42P01"],
  [/^no such column/, "42703"],
  [/^misuse of|^aggregate functions are not allowed/, "42803"],
  [/syntax error$/, "42601"],
];

export function asPostgresError(thrown: unknown): PostgresError {
  if (thrown instanceof PostgresError) return thrown;
  const { code, message, hint, details } = asAppError(thrown);
  // Errors from Patina's own query compiler already carry a SQLSTATE.
  if (typeof details["state"] === "string") return new PostgresError(details["state"], message, hint);
  // SQLite raises this error for `ntile(NULL)`, which is valid in PostgreSQL. So report it as unsupported (0A000).
  if (/(ntile|nth_value) must be a positive integer$/.test(message))
    return new PostgresError("0A000", message, "Pass a number of at least 1, not NULL.");
  const state = BY_MESSAGE.find(([pattern]) => pattern.test(message))?.[1] ?? BY_CODE[code] ?? "XX000";
  // The agent's own hints for a failed login (28P01) and a cancelled query (57014) are replaced by ones for these
  // clients.
  if (state === "28P01") return new PostgresError(state, message, "Give a token as the password.");
  if (state === "57014") return new PostgresError(state, message, "A query may run for the agent's query.deadline_ms.");
  return new PostgresError(state, message, hint);
}

export function tooMany(what: string): PostgresError {
  return new PostgresError("53400", `this connection has too many ${what}`, "Close some of them.");
}
