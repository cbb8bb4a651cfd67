/**
 * Protects the tables and columns that Patina and SQLite use internally, whose names begin with `_patina_` or
 * `sqlite_`. Users may read such tables, but may not write to them or use such names in a schema. Otherwise a user's
 * SQL could, for example, overwrite the timestamps on which replication depends.
 */
import { AppError } from "@patina/base";
import { isWord, type Token } from "./tokens.js";

export const RESERVED_PREFIX = "_patina_";

export function isReserved(name: string): boolean {
  const lower = name.toLowerCase();
  return lower.startsWith(RESERVED_PREFIX) || lower.startsWith("sqlite_");
}

/** Throws `sql-not-allowed` if a statement mentions a reserved name, except in a string that is clearly a value. */
export function assertNoReservedNames(tokens: readonly Token[]): void {
  const positions = new ValuePositions();
  tokens.forEach((token, at) => {
    positions.advance(token, tokens[at - 1]);
    const name = token.kind === "word" ? token.text : token.value;
    if (token.kind === "punctuation" || token.kind === "blob" || !isReserved(name)) return;
    if (token.kind === "string" && positions.isValue(tokens[at - 1], tokens[at + 1])) return;
    throw new AppError("sql-not-allowed", `${name} belongs to the engine and cannot be written`, {
      hint: `Names that begin with ${RESERVED_PREFIX} or sqlite_ are reserved; write your own tables only. Pass such text as a parameter.`,
    });
  });
}

/**
 * Tells string values from strings that may be names. SQLite accepts a string in place of a name, as in `INSERT INTO
 * 'sqlite_master'`. A string is certainly a value if it follows an equals sign, or is a whole item in a VALUES row.
 */
class ValuePositions {
  /** For each open parenthesis, whether it holds a row of VALUES. */
  readonly #openParentheses: boolean[] = [];
  /** The last closed parenthesis held a row of VALUES, and at most a comma has followed. */
  #isAfterRow = false;

  /** Call it for every token in order, so that the parentheses are tracked. */
  advance(token: Token, before: Token | undefined): void {
    if (token.text === "(") {
      this.#openParentheses.push(isWord(before, "VALUES") || (this.#isAfterRow && before?.text === ","));
      this.#isAfterRow = false;
    } else if (token.text === ")") this.#isAfterRow = this.#openParentheses.pop() === true;
    else if (token.text !== ",") this.#isAfterRow = false;
  }

  /** Whether a string between these two tokens can only be a value. */
  isValue(before: Token | undefined, after: Token | undefined): boolean {
    // In `a = 't'.b`, the string is a table's name.
    if (before?.text === "=") return after?.text !== ".";
    const isAlone = (before?.text === "(" || before?.text === ",") && (after?.text === "," || after?.text === ")");
    return isAlone && this.#openParentheses.at(-1) === true;
  }
}
