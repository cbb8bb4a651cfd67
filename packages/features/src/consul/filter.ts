/**
 * Parses the `?filter=` parameter of Consul's API, such as `Service.Meta.env == "prod" and "v2" in Service.Tags`. A
 * recursive descent parser turns the expression into a predicate, which the routes apply to each JSON document of a
 * response.
 */
import { ConsulError } from "@patina/consul-protocol";

export type Filter = (item: object) => boolean;

/** Limits an expression's length, and thereby also the parser's recursion depth. */
const TOKENS_MAX = 500;
/** Matches a quoted string, `==` or `!=`, a parenthesis, or a word or selector such as `Meta["a b"]`. */
const TOKEN = /\s*("(?:[^"\\]|\\.)*"|`[^`]*`|[=!]=|[()]|(?:[\w./:-]|\["[^"]*"\])+)/gy;

const TENANCY = { Namespace: "", Partition: "", PeerName: "" };
const SERVICE = { ...TENANCY, Kind: "", SocketPath: "" };
const PROXY = {
  DestinationServiceName: "",
  DestinationServiceID: "",
  LocalServiceAddress: "",
  LocalServicePort: 0,
  LocalServiceSocketPath: "",
  Upstreams: [],
};
/**
 * Fields that Consul omits from a response while they are empty, keyed by their parent field. A filter may still refer
 * to them, and then sees these values.
 */
const LEFT_OUT: ReadonlyMap<string, object> = new Map(
  Object.entries({
    "": SERVICE,
    Node: TENANCY,
    Checks: TENANCY,
    Service: SERVICE,
    Proxy: PROXY,
    ServiceProxy: PROXY,
    Connect: { Native: false },
    ServiceConnect: { Native: false },
    MeshGateway: { Mode: "" },
    Expose: { Checks: false, Paths: [] },
  }),
);

/** Throws status 500 for an invalid expression, as Consul does. An empty one accepts everything. */
export function parseFilter(text: string): Filter {
  const matches = [...text.trim().matchAll(TOKEN)];
  const rest = text.trim().slice(matches.reduce((length, [whole]) => length + whole.length, 0));
  if (rest !== "") throw invalid(`cannot read ${rest}`);
  if (matches.length > TOKENS_MAX) throw invalid(`more than ${TOKENS_MAX} words`);
  const tokens = matches.map(([, token = ""]) => token);
  if (tokens.length === 0) return () => true;
  const filter = parseOr(tokens);
  if (tokens.length > 0) throw invalid(`unexpected ${tokens[0]}`);
  return filter;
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
  const isNegated = take(tokens, "not");
  const operator = next(tokens);
  // If a selector yields several values, such as the statuses of all checks, one match is enough.
  const anyValue = (selector: string, holds: (value: unknown) => boolean, isInverse = isNegated): Filter => {
    const path = [...selector.matchAll(/\["([^"]*)"\]|([^.[]+)/g)].map(([, quoted = "", name]) => name ?? quoted);
    return (item) => select(item, path, "").some((value) => (isInverse ? !holds(value) : holds(value)));
  };
  if (hasIsKeyword && operator === "empty") return anyValue(left, (found) => Object.keys(found ?? "").length === 0);
  // `matches` is left out: a caller's regular expression could block the agent for minutes.
  if (hasIsKeyword || !["in", "contains", ...(isNegated ? [] : ["==", "!="])].includes(operator)) {
    throw invalid(`${operator} is not supported: use ==, !=, in, contains or is empty`);
  }
  const [selector, value] = operator === "in" ? [next(tokens), literal(left)] : [left, literal(next(tokens))];
  if (operator === "in" || operator === "contains") return anyValue(selector, (found) => contains(found, value));
  return anyValue(
    selector,
    (found) => (typeof found === "string" ? found : JSON.stringify(found)) === value,
    operator === "!=",
  );
}

function contains(whole: unknown, part: string): boolean {
  if (typeof whole === "string" || Array.isArray(whole)) return whole.includes(part);
  return typeof whole === "object" && whole !== null && Object.hasOwn(whole, part);
}

/**
 * Returns the values at `path`, descending into every element of a list. Only maps such as `Meta` may lack a key. Any
 * other unknown field is an error, because a typo would otherwise match nothing and leave a proxy without servers.
 */
function select(parent: unknown, path: readonly string[], parentField: string): unknown[] {
  const [name, ...rest] = path;
  if (name === undefined) return [parent];
  if (Array.isArray(parent)) return parent.flatMap((each) => select(each, path, parentField));
  const found = fieldOf(parent, name) ?? fieldOf(LEFT_OUT.get(parentField), name);
  if (found !== undefined) return select(found, rest, name);
  if (/(Meta|TaggedAddresses)$/.test(parentField)) return [undefined];
  throw invalid(`there is no field ${name}`);
}

function fieldOf(parent: unknown, name: string): unknown {
  const isThere = typeof parent === "object" && parent !== null && Object.hasOwn(parent, name);
  return isThere ? (parent as Record<string, unknown>)[name] : undefined;
}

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

function invalid(why: string): ConsulError {
  return new ConsulError(500, `Failed to create boolean expression evaluator: ${why}`);
}
