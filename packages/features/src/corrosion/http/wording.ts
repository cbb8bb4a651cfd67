/**
 * Clients of Corrosion, Fly.io's replicated SQLite service, match on its error texts. This file translates Patina's
 * errors into those texts and status codes. An error with no equivalent keeps Patina's message, code and hint.
 */
import { type AppError, asAppError, shortened, type Statement } from "@patina/base";
import { hintOnDifference, numberParameters, tokenize } from "@patina/database/threads";
import { jsonHttpError, type HttpError } from "./exchange.ts";

const MULTIPLE_STATEMENTS = "Multiple statements provided";
/** Counting parameters blocks the main thread, so for SQL longer than this the error keeps Patina's message. */
const COUNTED_CHARS_MAX = 256 << 10;
const TRANSIENT_CODES: readonly AppError["code"][] = ["too-many", "not-ready", "store-busy", "member-doubled"];
const CLIENT_ERROR_CODES: readonly AppError["code"][] = [
  "bad-request",
  "sql-error",
  "sql-not-allowed",
  "sql-deadline",
  "sql-memory",
  "subscription-unsupported",
];

export function fullErrorText(thrown: unknown): string {
  const { message: fullMessage, hint, code } = asAppError(thrown);
  const message = shortened(fullMessage);
  if (code === "sql-error") return withDifference(message);
  return `${message} (${code})${hint === undefined ? "" : `. ${hint}`}`;
}

export function transactionProblem(
  thrown: unknown,
  statements: readonly Statement[],
): { status: number; error: string } {
  const error = asAppError(thrown);
  const rusqliteText = rusqliteMessage(error, statements);
  if (rusqliteText !== undefined)
    return { status: 500, error: `rusqlite: ${shortened(rusqliteText)} (actor_id: None, version: None)` };
  return { status: TRANSIENT_CODES.includes(error.code) ? 503 : 500, error: fullErrorText(error) };
}

/** Returns the message of rusqlite, Corrosion's SQLite library, for the same error. Undefined if there is none. */
function rusqliteMessage(error: AppError, statements: readonly Statement[]): string | undefined {
  const { code, message } = error;
  if (message.includes("more than one statement")) return MULTIPLE_STATEMENTS;
  if (/may not run (SELECT|VALUES)$|^RETURNING/.test(message))
    return "Execute returned results - did you mean to call query?";
  if (message === "no such table: (none)") return "incomplete input";
  return code === "sql-error" ? (parameterCountMessage(error, statements) ?? withDifference(message)) : undefined;
}

/** Corrosion's errors have no hints, but an error that it would not have raised needs one. */
function withDifference(message: string): string {
  const hint = hintOnDifference(message);
  return hint === undefined ? message : `${message}. ${hint}`;
}

/** Translates the error of a query or a subscription. `ifNoSelect` is the route's text for a statement that writes. */
export function queryHttpError(thrown: unknown, statement: Statement, ifNoSelect: string): HttpError {
  const error = asAppError(thrown);
  if (error.message.includes("more than one statement")) return jsonHttpError(400, MULTIPLE_STATEMENTS);
  if (/may not run (INSERT|REPLACE|UPDATE|DELETE|CREATE|DROP|ALTER)$/.test(error.message))
    return jsonHttpError(400, ifNoSelect);
  const miscounted = parameterCountMessage(error, [statement]);
  if (miscounted !== undefined) return jsonHttpError(500, miscounted);
  return genericHttpError(error);
}

export function genericHttpError(thrown: unknown): HttpError {
  const { code } = asAppError(thrown);
  if (code === "right-missing") return jsonHttpError(403, fullErrorText(thrown));
  if (CLIENT_ERROR_CODES.includes(code)) return jsonHttpError(400, fullErrorText(thrown));
  return jsonHttpError(TRANSIENT_CODES.includes(code) ? 503 : 500, fullErrorText(thrown));
}

/**
 * Rewords an error about a wrong number of parameters, and returns undefined for any other error. Corrosion's text
 * gives both numbers, so this looks for the first statement whose parameters do not match.
 */
function parameterCountMessage({ message }: AppError, statements: readonly Statement[]): string | undefined {
  if (!/parameter values were provided$|values were given$/.test(message)) return undefined;
  let chars = 0;
  for (const { sql, params } of statements) {
    if ((chars += sql.length) > COUNTED_CHARS_MAX) break;
    const { count } = numberParameters(tokenize(sql));
    if (!Array.isArray(params) || params.length === count) continue;
    return `Wrong number of parameters passed to query. Got ${params.length}, needed ${count}`;
  }
  return undefined;
}
