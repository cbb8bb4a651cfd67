/**
 * Splits tokenised SQL into its parts, such as the items of a list, or the conditions that AND joins. The cost analysis
 * of writes and the planner of live queries use these functions. They do not validate the syntax, which is left to
 * SQLite.
 */
import { isWord, type Token } from "./tokens.ts";

type Tokens = readonly Token[];

/** Returns the index of a statement's verb, which follows the WITH clause if there is one, or -1. */
export function verbIndexOf(tokens: Tokens): number {
  if (!isWord(tokens[0], "WITH")) return tokens.length === 0 ? -1 : 0;
  // REPLACE can also be the name of a common table expression, but a name never follows a parenthesis.
  const verbs = ["SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"];
  return tokens.findIndex((token, at) => token.depth === 0 && tokens[at - 1]?.text === ")" && isWord(token, ...verbs));
}

/** Splits the tokens at each separator that is not inside nested parentheses. */
export function splitAt(tokens: Tokens, isSeparator: (token: Token) => boolean): Tokens[] {
  if (tokens.length === 0) return [];
  const pieces: Token[][] = [[]];
  for (const token of tokens) {
    if (token.depth === tokens[0]?.depth && isSeparator(token)) pieces.push([]);
    else pieces.at(-1)?.push(token);
  }
  return pieces;
}

export function splitAtCommas(list: Tokens): Tokens[] {
  return splitAt(list, ({ text }) => text === ",");
}

/** The tokens in the parentheses that open at `open`. */
export function tokensInParentheses(tokens: Tokens, open: number): Tokens {
  let end = open + 1;
  // The end of the tokens counts as -Infinity rather than 0, because an unmatched `)` makes depths negative.
  while ((tokens[end]?.depth ?? -Infinity) > (tokens[open]?.depth ?? 0)) end++;
  return tokens.slice(open + 1, end);
}

export function withoutParentheses(tokens: Tokens): Tokens {
  const isWrapped = tokens[0]?.text === "(" && tokensInParentheses(tokens, 0).length === tokens.length - 2;
  return isWrapped ? withoutParentheses(tokens.slice(1, -1)) : tokens;
}

/**
 * Splits `a AND b AND c` into its conditions. A condition with a top-level OR is not split. Nor is one with CASE, whose
 * extent is uncertain because END can also be a column's name.
 */
export function conjunctsOf(condition: Tokens): Tokens[] {
  const tokens = withoutParentheses(condition);
  if (tokens.some((token) => token.depth === tokens[0]?.depth && isWord(token, "OR", "CASE"))) return [tokens];
  // The AND in `x BETWEEN a AND b` does not separate conditions.
  let openBetweens = 0;
  const pieces = splitAt(tokens, (token) => {
    if (isWord(token, "BETWEEN")) openBetweens++;
    if (!isWord(token, "AND")) return false;
    if (openBetweens === 0) return true;
    openBetweens--;
    return false;
  });
  return pieces.length === 1 ? pieces : pieces.flatMap(conjunctsOf);
}
