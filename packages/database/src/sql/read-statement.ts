/**
 * Checks that a user's query is exactly one SELECT or VALUES statement, optionally preceded by WITH.
 *
 * SQLite's own read-only flag is not enough, because it is also set for BEGIN, ATTACH and PRAGMA. A user's BEGIN, for
 * example, would leave the reader's connection on an old snapshot for ever. Callers must still check that flag on the
 * compiled statement.
 */
import { AppError } from "@patina/base";
import { verbIndexOf } from "./clauses.ts";
import { isWord, tokenize } from "./tokens.ts";

/** Throws `sql-not-allowed` unless `sql` is one SELECT. Does not check whether it compiles. */
export function assertReadStatement(sql: string): void {
  const tokens = tokenize(sql);
  while (tokens.at(-1)?.text === ";") tokens.pop();
  if (tokens.some((token) => token.text === ";")) {
    throw new AppError("sql-not-allowed", "more than one statement", { hint: "Send one SELECT at a time." });
  }
  const verb = tokens[verbIndexOf(tokens)];
  if (isWord(verb, "SELECT", "VALUES")) return;
  throw new AppError("sql-not-allowed", `a query may not run ${verb?.text.toUpperCase() ?? "an empty statement"}`, {
    hint: "Only one read-only SELECT is accepted here; writes go to /v1/transactions.",
  });
}
