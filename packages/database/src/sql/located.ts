/** Adds the line and the column to an error in one statement of a long SQL text. */
import { AppError, placeOf } from "@patina/base";
import type { Token } from "./tokens.js";

/** The place is that of the token that SQLite quotes, if the statement has it only once, and the statement's start otherwise. */
export function located<T>(sql: string, statement: readonly Token[], work: () => T): T {
  try {
    return work();
  } catch (cause) {
    if (!(cause instanceof AppError)) throw cause;
    const near = /(?:near|unrecognized token:) "(.*)"/s.exec(cause.message)?.[1];
    const candidates = statement.filter(({ text }) => text === near);
    const [token] = candidates.length === 1 ? candidates : statement;
    const details = placeOf(sql, token?.start ?? 0);
    const { code, message, hint } = cause;
    throw new AppError(code, `line ${details.line}: ${message}`, { cause, details, ...(hint && { hint }) });
  }
}
