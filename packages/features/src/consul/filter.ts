/**
 * Parses the `?filter=` parameter of Consul's API, such as `Service.Meta.env == "prod" and "v2" in Service.Tags`. A
 * recursive descent parser turns the expression into a predicate, which the routes apply to each JSON document of a
 * response.
 */
import { invalid, parseSelector, select } from "./filter-selectors.ts";

export type Filter = (item: object) => boolean;

/** Limits an expression's length, and thereby also the parser's recursion depth. */
const TOKENS_MAX = 500;
/** Matches a quoted string, `==` or `!=`, a parenthesis, or a word or selector such as `Meta["a b"]`. */
const TOKEN = /\s*("(?:[^"\\]|\\.)*"|`[^`]*`|[=!]=|[()]|(?:[\w./:-]|\["[^"]*"\])+)/gy;

/** Throws status 500 for an invalid expression, as Consul does. An empty one accepts everything. */
export function parseFilter(text: string): Filter {
  const tokens = tokenise(text.trim());
  if (tokens.length === 0) return () => true;
  const filter = parseOr(tokens);
  if (tokens.length > 0) throw invalid(`unexpected ${tokens[0]}`);
  return filter;
}

function tokenise(text: string): string[] {
  const matches = [...text.matchAll(TOKEN)];
  const matchedLength = matches.reduce((length, [whole]) => length + whole.length, 0);
  if (matchedLength < text.length) throw invalid(`cannot read ${text.slice(matchedLength)}`);
  if (matches.length > TOKENS_MAX) throw invalid(`more than ${TOKENS_MAX} words`);
  return matches.map(([, token = ""]) => token);
}

function parseOr(tokens: string[]): Filter {
  const parts = [parseAnd(tokens)];
  while (take(tokens, "or")) parts.push(parseAnd(tokens));
  return (item) => parts.some((part) => part(item));
}

function parseAnd(tokens: string[]): Filter {
  const parts = [parseUnary(tokens)];
  while (take(tokens, "and")) parts.push(parseUnary(tokens));
  return (item) => parts.every((part) => part(item));
}

function parseUnary(tokens: string[]): Filter {
  if (take(tokens, "not")) {
    const inner = parseUnary(tokens);
    return (item) => !inner(item);
  }
  if (!take(tokens, "(")) return parseComparison(tokens);
  const inner = parseOr(tokens);
  if (!take(tokens, ")")) throw invalid("a parenthesis is not closed");
  return inner;
}

/**
 * Parses `SELECTOR == VALUE`, `SELECTOR != VALUE`, `SELECTOR [not] contains VALUE`, `VALUE [not] in SELECTOR` or
 * `SELECTOR is [not] empty`.
 */
function parseComparison(tokens: string[]): Filter {
  const left = next(tokens);
  const hasIsKeyword = take(tokens, "is");
  const hasNotKeyword = take(tokens, "not");
  const operator = next(tokens);
  const isNegated = hasNotKeyword || operator === "!=";
  // If a selector yields several values, such as the statuses of all checks, one match is enough.
  const anyValue = (selector: string, holds: (value: unknown) => boolean): Filter => {
    const path = parseSelector(selector);
    return (item) => select(item, path).some((value) => (isNegated ? !holds(value) : holds(value)));
  };
  if (hasIsKeyword) {
    if (operator !== "empty") throw unsupported(operator);
    return anyValue(left, (found) => Object.keys(found ?? "").length === 0);
  }
  if (operator === "in") {
    const value = literal(left);
    return anyValue(next(tokens), (found) => contains(found, value));
  }
  if (operator === "contains") {
    const value = literal(next(tokens));
    return anyValue(left, (found) => contains(found, value));
  }
  const isEquality = operator === "==" || operator === "!=";
  if (!isEquality || hasNotKeyword) throw unsupported(operator);
  const expected = literal(next(tokens));
  return anyValue(left, (found) => (typeof found === "string" ? found : JSON.stringify(found)) === expected);
}

/** `matches` is left out on purpose: a caller's regular expression could block the agent for minutes. */
function unsupported(operator: string): Error {
  return invalid(`${operator} is not supported: use ==, !=, in, contains or is empty`);
}

function contains(whole: unknown, part: string): boolean {
  if (typeof whole === "string" || Array.isArray(whole)) return whole.includes(part);
  return typeof whole === "object" && whole !== null && Object.hasOwn(whole, part);
}

/** Removes a value's quotes, and the backslashes of escapes within double quotes. */
function literal(token: string): string {
  if (token.startsWith("`")) return token.slice(1, -1);
  return token.startsWith('"') ? token.slice(1, -1).replaceAll(/\\(.)/g, "$1") : token;
}

/** Consumes the next token if it is `word`, and returns whether it did. */
function take(tokens: string[], word: string): boolean {
  return tokens[0] === word && tokens.shift() !== undefined;
}

function next(tokens: string[]): string {
  const token = tokens.shift();
  if (token === undefined) throw invalid("the expression ends too early");
  return token;
}
