/**
 * Adds a line and a column to an error that concerns one statement of a longer SQL text. SQLite's messages give no
 * position, so the schema parser uses this to point the user to the mistake in a schema file.
 */
import { AppError, textPositionOf } from "@patina/base";
import type { Token } from "./tokens.ts";

/**
 * Runs `work`, and rethrows its error with a position. That is the position of the token which SQLite's message quotes,
 * if the token occurs only once in the statement, and otherwise the statement's start.
 */
export function withErrorPosition<T>(sql: string, statement: readonly Token[], work: () => T): T {
  try {
    return work();
  } catch (cause) {
    if (!(cause instanceof AppError)) throw cause;
    const near = /(?:near|unrecognized token:) "(.*)"/s.exec(cause.message)?.[1];
    const candidates = statement.filter(({ text }) => text === near);
    const [token] = candidates.length === 1 ? candidates : statement;
    const details = textPositionOf(sql, token?.start ?? 0);
    const { code, message, hint } = cause;
    throw new AppError(code, `line ${details.line}: ${message}`, { cause, details, ...(hint && { hint }) });
  }
}
