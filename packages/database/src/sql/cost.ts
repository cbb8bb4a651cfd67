/**
 * Tells expressions whose cost for one row is certain from those that could take any time or memory. Nothing can interrupt SQLite in
 * the agent's own process, so only the first kind may run there. Whatever is not known here counts as costly.
 */
import { inside, itemsOf } from "./clauses.js";
import { foldName, isWord, nameOf, type Token } from "./tokens.js";

type Tokens = readonly Token[];

/** The text that a token certainly stands for; undefined for a column, and for a value that is not known yet. */
export type TextOf = (token: Token | undefined) => string | undefined;

/** How many copies of a value a cheap statement may make. A row has at most 1 MiB. */
export const COPIES_MAX = 64;
const DEPTH_MAX = 32;
/** A search takes the length of its text times that of its pattern. */
const PATTERN_CHARS_MAX = 256;
/** The result of a function that escapes or encodes is about this many times as long as its arguments. */
const ESCAPED = 4;

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

/** Words that may stand before a parenthesis, and that SQLite never takes for a column. */
const KEYWORDS =
  setOf(`all and as between case collate distinct else escape exists from group having in is isnull join limit not
  notnull null on or order select set then using values when where`);
/** Their results are no longer than their arguments, and their time is in proportion to them. */
const PLAIN =
  setOf(`abs avg by cast ceil ceiling char coalesce conflict corro_json_contains count date datetime exp filter floor if
  ifnull iif json_array_length json_type json_valid julianday length likely ln log lower max min mod nullif octet_length pow power
  random round sign sqrt substr substring sum time timediff total typeof unicode unixepoch unlikely upper`);
const ESCAPING =
  setOf(`concat hex json json_array json_group_array json_group_object json_insert json_object json_quote json_remove
  json_replace json_set jsonb quote strftime`);
/** Cheap if all arguments but the first are short constants. */
const SEARCHING = setOf("group_concat instr json_patch ltrim replace rtrim string_agg trim");
/** Words that repeat in ordinary statements, and name no large value. */
const SMALL = setOf(
  "asc current_date current_time current_timestamp desc end false glob integer left like real text true",
);

/** At most how many copies of one column or parameter the expressions make for a row. Infinity if their cost is not certain. */
export function copiesOf(tokens: Tokens, textOf: TextOf = literalText): number {
  if (tokens.some(({ depth }) => depth > DEPTH_MAX || depth < 0)) return Infinity;
  const copies = new Map<string, number>();
  const weights = [1];
  let most = 1;
  for (const [at, token] of tokens.entries()) {
    if (isUnbounded(tokens, at, textOf)) return Infinity;
    let weight = weights.at(-1) ?? 1;
    if (token.text === "(") weights.push((weight *= growthOfCall(tokens, at, textOf)));
    else if (token.text === ")") weights.pop();
    const name = valueNamedAt(tokens, at);
    if (name !== undefined) copies.set(name, (weight += copies.get(name) ?? 0));
    most = Math.max(most, weight);
  }
  return most;
}

export function literalText(token: Token | undefined): string | undefined {
  return token?.kind === "string" ? token.value : undefined;
}

/** A subquery, a table after IN, or a search for a pattern that may be long. */
function isUnbounded(tokens: Tokens, at: number, textOf: TextOf): boolean {
  const [token, next] = [tokens[at], tokens[at + 1]];
  if (isWord(token, "SELECT", "VALUES", "WITH", "REGEXP", "MATCH")) return true;
  if (isWord(token, "IN")) return next?.text !== "(";
  if (!isWord(token, "LIKE", "GLOB")) return false;
  return !isShort(textOf(next)) || ["|", "-", "."].includes(tokens[at + 2]?.text ?? "");
}

function isShort(text: string | undefined): boolean {
  return text !== undefined && text.length <= PATTERN_CHARS_MAX;
}

/** How many times longer than its arguments the value of the parenthesis at `open` can be. */
function growthOfCall(tokens: Tokens, open: number, textOf: TextOf): number {
  const name = foldName(nameOf(tokens[open - 1]) ?? "");
  if (name === "" || KEYWORDS.has(name) || PLAIN.has(name)) return 1;
  if (ESCAPING.has(name)) return ESCAPED;
  const items = itemsOf(inside(tokens, open));
  const [first, ...others] = items.map((item) => (item.length === 1 ? textOf(item[0]) : undefined));
  if (name === "json_extract" || name === "concat_ws") return Math.max(1, others.length);
  if (name === "randomblob")
    return /^\d\d?$/.test(
      inside(tokens, open)
        .map(({ text }) => text)
        .join(" "),
    )
      ? 1
      : Infinity;
  // A width, as in %1000000d, makes any length.
  if (name === "printf" || name === "format") return /\*|\d{3}/.test(first ?? "*") ? Infinity : ESCAPED;
  if (!SEARCHING.has(name) || !others.every(isShort)) return Infinity;
  return name === "replace" ? Math.max(1, others[1]?.length ?? 1) : 1;
}

/** The column or the parameter that a token may stand for. Each plain `?` is another value. */
function valueNamedAt(tokens: Tokens, at: number): string | undefined {
  const [before, token, next] = [tokens[at - 1], tokens[at], tokens[at + 1]];
  if (token?.kind === "parameter") return token.text === "?" ? undefined : token.text.replace(/^\?0+/, "?");
  if (token?.text === "*") return before?.text === "," || before?.text === "." ? "*" : undefined;
  if (next?.text === "(" || next?.text === "." || (token?.kind === "string" && before?.text !== ".")) return undefined;
  const name = nameOf(token);
  if (name === undefined) return undefined;
  const folded = foldName(name);
  return token?.kind === "word" && (KEYWORDS.has(folded) || SMALL.has(folded)) ? undefined : folded;
}
