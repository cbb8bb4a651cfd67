/**
 * Protects the tables and columns that Patina and SQLite use internally, whose names begin with `_patina_` or
 * `sqlite_`. Users may read such tables, but may not write to them or use such names in a schema. Otherwise a user's
 * SQL could, for example, overwrite the timestamps on which replication depends.
 */
import { AppError, messageOf } from "@patina/base";
import { replaceTokens, type Token, tokenize } from "./tokens.ts";

export const RESERVED_PREFIX = "_patina_";

export function isReserved(name: string): boolean {
  const lower = name.toLowerCase();
  return lower.startsWith(RESERVED_PREFIX) || lower.startsWith("sqlite_");
}

/** Throws `sql-not-allowed` if a statement mentions a reserved name. Strings are left to `assertNoReservedStrings`. */
export function assertNoReservedNames(tokens: readonly Token[]): void {
  for (const { kind, text, value } of tokens) {
    const name = kind === "word" ? text : value;
    if ((kind === "word" || kind === "quoted") && isReserved(name)) throw reservedNameError(name);
  }
}

/**
 * Throws unless each string that begins like a reserved name is a value. SQLite also accepts a string in place of a
 * name, as in `SET '_patina_hlc' = 1`. It never accepts NULL there, so the statement must still compile with NULL in
 * place of these strings.
 */
export function assertNoReservedStrings(sql: string, compile: (sql: string) => unknown): void {
  if (!/'(_patina_|sqlite_)/i.test(sql)) return;
  const tokens = tokenize(sql);
  const isSuspect = ({ kind, value }: Token): boolean => kind === "string" && isReserved(value);
  const suspect = tokens.find(isSuspect);
  if (suspect === undefined) return;
  try {
    compile(replaceTokens(sql, tokens, (token) => (isSuspect(token) ? "NULL" : undefined)));
  } catch (thrown) {
    const isAboutNull = /^near "(NULL|\.)": syntax error|^ON CONFLICT clause does not match/.test(messageOf(thrown));
    throw isAboutNull ? reservedNameError(suspect.value) : thrown;
  }
}

export function reservedNameError(name: string): AppError {
  return new AppError("sql-not-allowed", `${name} belongs to the engine and cannot be written`, {
    hint: `Names that begin with ${RESERVED_PREFIX} or sqlite_ are reserved; write your own tables only.`,
  });
}
