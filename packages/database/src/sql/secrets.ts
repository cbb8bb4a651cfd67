/**
 * Prevents clients from reading the table of API tokens through SQL. Listing them requires the permission `operate`, so
 * the queries of all other clients are checked here before they run. (The type `Token` is a token of SQL text.)
 */
import { AppError } from "@patina/base";
import { RESERVED_PREFIX } from "./reserved.ts";
import { eachToken, foldName, nameOf, type Token } from "./tokens.ts";

/** The tokens' view and rows, and the tables that can hold their keys or values in encoded form. */
const SECRET = new Set(
  ["tokens", "rows__patina_tokens", "log", "quarantine", "aside", "extras"].map((name) => RESERVED_PREFIX + name),
);
const MAYBE_SECRET = new RegExp(RESERVED_PREFIX, "i");

/**
 * Throws `right-missing` if the SQL names a table that can hold tokens. Checking names is enough, because SQLite reads
 * only the tables that a statement names, unless an operator has put one into a view. Strings are checked too, because
 * SQLite accepts them as names, except after an equals sign.
 */
export function assertNoSecretTables(sql: string): void {
  if (!MAYBE_SECRET.test(sql)) return;
  let previousToken: Token | undefined;
  for (const token of eachToken(sql)) {
    if (token.kind !== "string" || previousToken?.text !== "=") refuseSecretTable(nameOf(token) ?? "");
    previousToken = token;
  }
}

function refuseSecretTable(name: string): void {
  if (!SECRET.has(foldName(name))) return;
  throw new AppError("right-missing", `${name} can hold tokens, so reading it requires the operate permission`, {
    hint: "Use a credential with that permission.",
    details: { right: "operate" },
  });
}
