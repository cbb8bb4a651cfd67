/**
 * Decides what two kinds of JSON parameter mean, from the way in which the statement uses them.
 *
 * - `2.0` is a real in arithmetic, so that `5 / ?` is 2.5. Elsewhere it is the integer 2, so that it matches the text
 *   '2' and the key 2. Many programs cannot choose which of the two spellings they send.
 * - `[2, 4]` stands for two bytes, but `json_each` takes it as a list. As bytes, SQLite would read it as binary JSON.
 *
 * If the use is unclear, the statement is refused.
 */
import { AppError, type SqlValue, type Statement } from "@patina/base";
import { mapParameters, numberParameters } from "./parameters.js";
import { foldName, isWord, type Token, tokenize } from "./tokens.js";

type Tokens = readonly Token[];

/**
 * - `json-rows`: the argument of `json_each` or `json_tree`. `json`: an argument of another JSON function or operator.
 * - `final`: stored, compared, returned or converted, so that the value itself goes no further.
 * - `untraced`: it may go anywhere, as through an alias or a CASE.
 */
type Use = "arithmetic" | "json-rows" | "json" | "final" | "untraced";

/** Whether the result of arithmetic on this parameter may be stored where 3.0 and 3 differ. */
export type IsStoredBySpelling = (parameter: Token, tokens: Tokens) => boolean;

/** Functions that return one of their arguments, or a number of the same type. */
const PASSING = /^(abs|ceil|ceiling|coalesce|floor|if|ifnull|iif|likely|max|min|nullif|sum|trunc|unlikely)$/;
const JSON_ROWS = /^jsonb?_(each|tree)$/;
const COMPARING = /^([=<>!|]|IS|ISNULL|NOTNULL|NOT|IN|LIKE|GLOB|BETWEEN|AND|OR|WHEN|LIMIT|OFFSET)$/;
/** Keywords that can precede a parenthesis which only groups an expression. */
const BEFORE_GROUP = /^(SELECT|DISTINCT|ALL|WHERE|HAVING|ON|BY|CASE|THEN|ELSE)$/;
/** Quick tests of the SQL, which spare most statements the analysis. */
const MAY_COMPUTE = /[-+*/%]/;
const MAY_READ_JSON = /json|->/i;

/** The uses of one statement's parameters. The statement is analysed when a value first needs it. */
export class JsonParameters {
  readonly #sql: string;
  readonly #isStoredBySpelling: IsStoredBySpelling | undefined;
  readonly #mayCompute: boolean;
  readonly #mayReadJson: boolean;
  #analysis: Analysis | undefined;

  constructor(sql: string, isStoredBySpelling?: IsStoredBySpelling) {
    this.#sql = sql;
    this.#isStoredBySpelling = isStoredBySpelling;
    this.#mayCompute = MAY_COMPUTE.test(sql);
    this.#mayReadJson = MAY_READ_JSON.test(sql);
  }

  /**
   * Returns the values to bind. `isOwnApi` is false for Corrosion's protocol, in which `2.0` is always a real, and a list
   * always stands for bytes. Throws `sql-not-allowed`.
   */
  valuesOf(params: Statement["params"], isOwnApi: boolean): Statement["params"] {
    const isInQuestion = (value: SqlValue): boolean =>
      value instanceof Uint8Array ? this.#mayReadJson : isOwnApi && isWholeReal(value);
    if (!Object.values(params).some(isInQuestion)) return params;
    return mapParameters(params, (value, key) => {
      if (!isInQuestion(value)) return value;
      if (isWholeReal(value)) return this.#mayCompute && this.#isReal(value, key) ? value : BigInt(value);
      if (!isOwnApi && this.#usesOf(key).has("json-rows")) throw unclearList(key);
      return isOwnApi && value instanceof Uint8Array && this.#isList(key) ? `[${value.join()}]` : value;
    });
  }

  #isReal(value: number, key: Key): boolean {
    const uses = this.#usesOf(key);
    // Only a division gives another result for a real than for the equal integer.
    if (uses.has("untraced") && this.#analysis?.divides === true) throw unclearReal(value, key);
    if (!uses.has("arithmetic")) return false;
    if (uses.size > 1) throw unclearReal(value, key);
    return true;
  }

  #isList(key: Key): boolean {
    const uses = this.#usesOf(key);
    const mayReachRows = uses.has("untraced") && this.#analysis?.hasJsonRows === true;
    if (uses.has("json") || mayReachRows || (uses.has("json-rows") && uses.size > 1)) throw unclearList(key);
    return uses.has("json-rows");
  }

  #usesOf(key: Key): ReadonlySet<Use> {
    this.#analysis ??= analyse(tokenize(this.#sql), this.#isStoredBySpelling);
    return this.#analysis.uses.get(key) ?? new Set();
  }
}

/** A parameter's number, or its name without the prefix. */
type Key = number | string;

interface Analysis {
  readonly uses: ReadonlyMap<Key, ReadonlySet<Use>>;
  readonly divides: boolean;
  readonly hasJsonRows: boolean;
}

function analyse(tokens: Tokens, isStoredBySpelling: IsStoredBySpelling | undefined): Analysis {
  const { numberOf, names } = numberParameters(tokens);
  const groups = enclosingGroups(tokens);
  const uses = new Map<Key, Set<Use>>();
  for (const [at, token] of tokens.entries()) {
    const number = numberOf.get(token);
    // A test for NULL gives the same result whatever the value means.
    if (number === undefined || isTestedForNull(tokens, at)) continue;
    const use = useOf(tokens, groups, { first: at, last: at });
    const isAlsoStored = use === "arithmetic" && isStoredBySpelling?.(token, tokens) === true;
    for (const key of [number, names.get(number) ?? number]) {
      const known = uses.get(key) ?? new Set();
      uses.set(key, isAlsoStored ? known.add(use).add("final") : known.add(use));
    }
  }
  const divides = tokens.some(({ text }) => text === "/");
  return { uses, divides, hasJsonRows: tokens.some(({ value }) => JSON_ROWS.test(foldName(value))) };
}

function isTestedForNull(tokens: Tokens, at: number): boolean {
  const following = tokens.slice(at + 1, at + 4).map(({ value }) => value);
  return !isArithmetic(tokens, at - 1) && /^(ISNULL|NOTNULL|IS (NOT )?NULL)\b/.test(following.join(" "));
}

/** The indexes of an expression's first and last token. */
interface Span {
  readonly first: number;
  last: number;
}

/** Returns, for each token, the parentheses around it. A parenthesis is not inside itself. */
function enclosingGroups(tokens: Tokens): (Span | undefined)[] {
  const open: Span[] = [];
  return tokens.map(({ text }, at) => {
    const closed = text === ")" ? open.pop() : undefined;
    if (closed !== undefined) closed.last = at;
    const group = open.at(-1);
    if (text === "(") open.push({ first: at, last: tokens.length });
    return group;
  });
}

/** Follows a value outwards, through parentheses and the functions that pass it on, to the place that uses it. */
function useOf(tokens: Tokens, groups: readonly (Span | undefined)[], start: Span): Use {
  for (let { first, last } = start; ;) {
    const [before, after] = [tokens[first - 1], tokens[last + 1]];
    if (isArrow(tokens, last + 1)) return "json";
    if (isArithmetic(tokens, first - 1) || isArithmetic(tokens, last + 1)) return "arithmetic";
    if (isComparing(before) || (isComparing(after) && !isWord(after, "WHEN"))) return "final";
    const group = groups[first];
    const isWholeItem = isWord(before, "SELECT") || before?.text === "," || before?.text === "(";
    if (group === undefined) return isWholeItem && !mayBeAlias(after) ? "final" : "untraced";
    const caller = tokens[group.first - 1];
    if (isWord(caller, "CAST", "IN")) return "final";
    if (!isWholeItem || isWord(tokens[group.first + 1], "SELECT", "VALUES", "WITH")) return "untraced";
    if (isWord(caller, "VALUES") || (caller?.text === "," && tokens[group.first - 2]?.text === ")"))
      return caller?.depth === 0 ? "final" : "untraced";
    const name = functionNameOf(caller);
    if (JSON_ROWS.test(name)) return "json-rows";
    if (name.startsWith("json")) return "json";
    if (name !== "" && !PASSING.test(name)) return "final";
    first = name === "" ? group.first : group.first - 1;
    last = group.last;
  }
}

/** Returns "" if the token before a parenthesis is not the name of a function. */
function functionNameOf(token: Token | undefined): string {
  const isName = token?.kind === "quoted" || token?.kind === "word";
  return isName && !isComparing(token) && !BEFORE_GROUP.test(token.value) ? foldName(token.value) : "";
}

function mayBeAlias(token: Token | undefined): boolean {
  return token !== undefined && !/^([,;]|FROM|WHERE|UNION|EXCEPT|INTERSECT)$/.test(token.value);
}

function isComparing(token: Token | undefined): boolean {
  return (token?.kind === "punctuation" || token?.kind === "word") && COMPARING.test(token.value);
}

function isArithmetic(tokens: Tokens, at: number): boolean {
  return tokens[at]?.kind === "punctuation" && MAY_COMPUTE.test(tokens[at].text) && !isArrow(tokens, at);
}

/** Whether `->` or `->>` begins here. */
function isArrow(tokens: Tokens, at: number): boolean {
  return tokens[at]?.text === "-" && tokens[at + 1]?.text === ">";
}

function isWholeReal(value: SqlValue): value is number {
  return typeof value === "number" && Number.isSafeInteger(value);
}

function unclearReal(value: number, key: Key): AppError {
  const message = `parameter ${key} is ${value}.0, and the statement may need it both as a real and as an integer`;
  return new AppError("sql-not-allowed", message, {
    hint: `Write CAST(? AS REAL) where it must be a real, or send ${value} without a decimal point.`,
  });
}

function unclearList(key: Key): AppError {
  const message = `parameter ${key} is a list that stands for bytes, but the statement may read it as JSON`;
  return new AppError("sql-not-allowed", message, {
    hint: 'Send JSON as text, such as "[2,4]". If you mean bytes, write CAST(? AS BLOB).',
  });
}
