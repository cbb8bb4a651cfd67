/**
 * Estimates the cost per row of SQL expressions. SQLite cannot be interrupted in the agent's own process, so only
 * expressions with a known bound on their time and memory may run there.
 *
 * The cost is the number of copies that the expressions can make of one value. For example, `a || a` makes two copies,
 * and `hex(a)` counts as four, because its result is longer than `a`. The lists below group SQLite's functions by this
 * growth. Subqueries, and functions that this file does not know, cost UNBOUNDED.
 */
import { tokensInParentheses, splitAtCommas } from "./clauses.ts";
import { foldName, isWord, nameOf, type Token } from "./tokens.ts";

type Tokens = readonly Token[];

/** Returns a token's text value if it is known, and undefined for a column or an unbound parameter. */
export type TextOf = (token: Token | undefined) => string | undefined;

/** The cost of SQL whose time or memory has no known bound. Any sum or product with it exceeds every limit. */
export const UNBOUNDED = Infinity;
/** How many copies of a value a cheap statement may make. A row has at most 1 MiB. */
export const COPIES_MAX = 64;
const DEPTH_MAX = 32;
/** Limits search patterns, because a search takes time proportional to the text's length times the pattern's. */
const PATTERN_CHARS_MAX = 256;
/** The result of a function that escapes or encodes is about this many times as long as its arguments. */
const ESCAPING_GROWTH = 4;

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

/** Keywords that can precede a parenthesis without being a function call, and that never name a column. */
const KEYWORDS =
  setOf(`all and as between case collate distinct else escape exists from group having in is isnull join limit not
  notnull null on or order select set then using values when where`);
/** Functions that run in linear time, and whose result is no longer than their arguments. */
const NON_GROWING_FUNCTIONS =
  setOf(`abs avg by cast ceil ceiling char coalesce conflict corro_json_contains count date datetime exp filter floor if
  ifnull iif json_array_length json_type json_valid julianday length likely ln log lower max min mod nullif octet_length pow power
  random round sign sqrt substr substring sum time timediff total typeof unicode unixepoch unlikely upper`);
/** Functions that escape or encode their arguments, and so enlarge them by `ESCAPING_GROWTH`. */
const ESCAPING =
  setOf(`concat hex json json_array json_group_array json_group_object json_insert json_object json_quote json_remove
  json_replace json_set jsonb quote strftime`);
/** Functions that are cheap if all arguments but the first are short constants. */
const SEARCHING = setOf("group_concat instr json_patch ltrim replace rtrim string_agg trim");
/** Words that often repeat in ordinary statements, and do not refer to a large value. */
const HARMLESS_WORDS = setOf(
  "asc current_date current_time current_timestamp desc end false glob integer left like real text true",
);

/** Returns the cost per row, for the column or parameter that is copied most often. It is at least 1. */
export function maxValueCopies(tokens: Tokens, textOf: TextOf = literalText): number {
  if (tokens.some(({ depth }) => depth > DEPTH_MAX || depth < 0)) return UNBOUNDED;
  const copies = new Map<string, number>();
  // The top of this stack is how much the enclosing calls can enlarge a value. At `a` in `hex(hex(a))`, the stack is
  // [1, 4, 16].
  const growthStack = [1];
  let mostCopies = 1;
  for (const [at, token] of tokens.entries()) {
    if (isUnbounded(tokens, at, textOf)) return UNBOUNDED;
    const growth = growthStack.at(-1) ?? 1;
    if (token.text === "(") {
      const growthInside = growth * growthOfCall(tokens, at, textOf);
      growthStack.push(growthInside);
      // A call counts even if it mentions no column: `zeroblob(1e9)` is UNBOUNDED by itself.
      mostCopies = Math.max(mostCopies, growthInside);
    } else if (token.text === ")") growthStack.pop();
    const name = valueNamedAt(tokens, at);
    if (name === undefined) continue;
    // The mentions of a value add up. For example, `a || hex(a)` makes 1 + 4 copies of `a`.
    const copiesOfValue = (copies.get(name) ?? 0) + growth;
    copies.set(name, copiesOfValue);
    mostCopies = Math.max(mostCopies, copiesOfValue);
  }
  return mostCopies;
}

export function literalText(token: Token | undefined): string | undefined {
  return token?.kind === "string" ? token.value : undefined;
}

/** Whether the token starts a subquery, an IN with a table, or a search for a pattern that may be long. */
function isUnbounded(tokens: Tokens, at: number, textOf: TextOf): boolean {
  const [token, next] = [tokens[at], tokens[at + 1]];
  if (isWord(token, "SELECT", "VALUES", "WITH", "REGEXP", "MATCH")) return true;
  if (isWord(token, "IN")) return next?.text !== "(";
  if (!isWord(token, "LIKE", "GLOB")) return false;
  // The pattern must be a single short constant. In `LIKE 'a' || b`, the constant only starts a longer expression. The
  // operators `||` and `->` begin with the tokens `|` and `-`.
  return !isShort(textOf(next)) || ["|", "-", "."].includes(tokens[at + 2]?.text ?? "");
}

function isShort(text: string | undefined): boolean {
  return text !== undefined && text.length <= PATTERN_CHARS_MAX;
}

/** Returns the factor by which a call can enlarge its arguments. `open` is the index of its opening parenthesis. */
function growthOfCall(tokens: Tokens, open: number, textOf: TextOf): number {
  const name = foldName(nameOf(tokens[open - 1]) ?? "");
  if (name === "" || KEYWORDS.has(name) || NON_GROWING_FUNCTIONS.has(name)) return 1;
  if (ESCAPING.has(name)) return ESCAPING_GROWTH;
  const items = splitAtCommas(tokensInParentheses(tokens, open));
  // Each argument's text, or undefined if the argument is not a constant.
  const [firstArg, ...others] = items.map((item) => (item.length === 1 ? textOf(item[0]) : undefined));
  // `json_extract` can copy its first argument once for each path, and `concat_ws` once for each joined value.
  if (name === "json_extract" || name === "concat_ws") return Math.max(1, others.length);
  if (name === "randomblob") {
    const argument = tokensInParentheses(tokens, open)
      .map(({ text }) => text)
      .join(" ");
    const isSmallConstant = /^\d\d?$/.test(argument);
    return isSmallConstant ? 1 : UNBOUNDED;
  }
  // A format with a large or variable width, such as %1000000d, can produce a result of any length.
  if (name === "printf" || name === "format") {
    const mayBeWide = firstArg === undefined || /\*|\d{3}/.test(firstArg);
    return mayBeWide ? UNBOUNDED : ESCAPING_GROWTH;
  }
  if (!SEARCHING.has(name) || !others.every(isShort)) return UNBOUNDED;
  // In the worst case, `replace(text, from, to)` turns every character into `to`.
  return name === "replace" ? Math.max(1, others[1]?.length ?? 1) : 1;
}

/**
 * Returns the name under which the mentions of a column or parameter are added up, so that `a`, `"A"` and `t.a` all
 * count towards `a`. Returns undefined for any other token.
 */
function valueNamedAt(tokens: Tokens, at: number): string | undefined {
  const [before, token, next] = [tokens[at - 1], tokens[at], tokens[at + 1]];
  // Each plain `?` is a different value, so there is nothing to add up. `?01` and `?1` are the same parameter.
  if (token?.kind === "parameter") return token.text === "?" ? undefined : token.text.replace(/^\?0+/, "?");
  // After a comma or a dot, `*` stands for all columns rather than for a multiplication.
  if (token?.text === "*") return before?.text === "," || before?.text === "." ? "*" : undefined;
  const isFunctionOrTable = next?.text === "(" || next?.text === ".";
  const isStringLiteral = token?.kind === "string" && before?.text !== "."; // After a dot, a string names a column.
  if (isFunctionOrTable || isStringLiteral) return undefined;
  const name = nameOf(token);
  if (name === undefined) return undefined;
  const folded = foldName(name);
  return token?.kind === "word" && (KEYWORDS.has(folded) || HARMLESS_WORDS.has(folded)) ? undefined : folded;
}
