/**
 * Rewrites the parts of PostgreSQL's syntax that drivers, psql and Grafana generate. Everything else is SQLite's SQL and stays as it is.
 * The text is read once from left to right. Names, calls and parentheses are folded into one piece each, so that an operator such as `::`
 * finds its whole operand in the piece before it.
 */
import { AppError } from "@patina/base";
import { isWord, nameOf, type Token, tokenize } from "@patina/store/threads";
import { EMPTY_CATALOGS } from "./catalog.js";

interface Piece {
  readonly text: string;
  readonly isOperand: boolean;
  /** A space, if there was any before it: SQLite names a column after its text. */
  readonly gap: string;
}

/** Words after which a parenthesis opens no call, and `~` has no left side. */
const KEYWORDS = new Set(
  `SELECT DISTINCT ALL FROM JOIN ON USING WHERE BY HAVING LIMIT OFFSET UNION EXCEPT INTERSECT VALUES AS MATERIALIZED
   AND OR NOT IN IS LIKE GLOB BETWEEN CASE WHEN THEN ELSE`.split(/\s+/),
);
const MATCHING: Readonly<Record<string, string>> = {
  "~": "REGEXP",
  "!~": "NOT REGEXP",
  "~*": "MATCH",
  "!~*": "NOT MATCH",
};
const INSTANT = /^'\d{4}-\d\d-\d\dT[\d:.]+Z'$/;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", b: "\b", f: "\f", "\\": "\\" };

const CASTS: readonly (readonly [RegExp, (value: string) => string])[] = [
  [/^(INT[248]?|INTEGER|BIGINT|SMALLINT|OID)$/, (value) => `CAST(${value} AS INTEGER)`],
  [/^(FLOAT[48]?|REAL|DOUBLE|NUMERIC|DECIMAL)$/, (value) => `CAST(${value} AS REAL)`],
  [/^(TEXT|VARCHAR|CHAR|CHARACTER|NAME|UUID|JSONB?|REGTYPE)$/, (value) => `CAST(${value} AS TEXT)`],
  [/^BYTEA$/, (value) => `CAST(${value} AS BLOB)`],
  [/^BOOL(EAN)?$/, (value) => `patina_boolean(${value})`],
  [/^TIMESTAMP(TZ)?$/, (value) => `datetime(${value})`],
  [/^DATE$/, (value) => `date(${value})`],
  [/^REGCLASS$/, (value) => `(SELECT oid FROM pg_class WHERE ${value} IN (relname, 'public.' || relname))`],
];

/** Throws `sql-error` for a cast or an escape that SQLite has nothing for. */
export function translate(sql: string): string {
  const tokens = tokenize(sql);
  const readsEmpty = tokens.some(
    (it, i) => it.depth === 0 && isWord(it, ...EMPTY_CATALOGS) && isWord(tokens[i - 2], "PG_CATALOG"),
  );
  if (readsEmpty && !tokens.some((it) => isWord(it, "LEFT", "COUNT"))) return "SELECT NULL WHERE 0";
  const isOfCatalog = tokens.some((token) => isWord(token, "INFORMATION_SCHEMA", "PG_CATALOG"));
  return new Translation(tokens, isOfCatalog).text();
}

/** The tokens of one level of parentheses. */
class Translation {
  readonly #tokens: readonly Token[];
  /** Elsewhere `user` may be a column. */
  readonly #isOfCatalog: boolean;
  readonly #pieces: Piece[] = [];
  #at = 0;
  #gap = "";
  #isInFrom = false;

  constructor(tokens: readonly Token[], isOfCatalog: boolean) {
    this.#tokens = tokens;
    this.#isOfCatalog = isOfCatalog;
  }

  text(): string {
    for (let token = this.#peek(); token !== undefined; token = this.#peek()) {
      this.#gap = this.#at === 0 || this.#peek(-1)?.end === token.start ? "" : " ";
      if (token.kind === "word") this.#word(token);
      else if (token.text === "(") this.#push(`(${this.#group()})`);
      else this.#symbol(token);
    }
    return this.#pieces.map(({ gap, text }) => gap + text).join("");
  }

  #symbol(token: Token): void {
    const next = this.#peek(1);
    const hasLeft = this.#pieces.at(-1)?.isOperand === true;
    const ahead = token.kind === "punctuation" ? `${token.text}${next?.text}${this.#peek(2)?.text}` : "";
    const [operator] = /^!?~\*?/.exec(ahead) ?? [];
    this.#at++;
    if (token.text === ":" && next?.text.startsWith(":") === true) this.#cast();
    else if (hasLeft && operator !== undefined) {
      this.#at += operator.length - 1;
      this.#push(` ${MATCHING[operator]} `, false);
    } else if (hasLeft && token.text === "." && next !== undefined) {
      this.#at++;
      this.#wrap((left) => `${left}.${next.text}`);
    } else if (hasLeft && token.text.startsWith("[") && this.#gap === "") {
      this.#wrap((array) => `(patina_array(${array}) ->> ((${translate(token.value)}) - 1))`);
    } else if (token.text === "=" && isWord(next, "ANY") && this.#peek(-2)?.text.match(/^[<>!]$/) === null) {
      this.#at++;
      const isQuery = isWord(this.#peek(1), "SELECT");
      this.#push(
        ` IN (${isQuery ? this.#group() : `SELECT +value FROM json_each(patina_array(${this.#group()}))`})`,
        false,
      );
    } else this.#push(token.text.replace(/^\$(?=\d+$)/, "?"), token.kind !== "punctuation");
  }

  #word(first: Token): void {
    const isQualified = isWord(first, "PG_CATALOG", "PUBLIC", "INFORMATION_SCHEMA") && this.#peek(1)?.text === ".";
    if (isQualified) this.#at += 2;
    const { value, text, end } = this.#take() ?? first;
    const next = this.#peek();
    if (["SELECT", "FROM", "WHERE", "BY"].includes(value)) this.#isInFrom = value === "FROM";
    if (isQualified && first.value === "INFORMATION_SCHEMA") this.#push(`information_schema_${value.toLowerCase()}`);
    else if (value === "BETWEEN" && [0, 2].every((i) => INSTANT.test(this.#peek(i)?.text ?? "")))
      this.#betweenInstants();
    else if (KEYWORDS.has(value) || value === "ILIKE") this.#push(value === "ILIKE" ? "LIKE" : text, false);
    else if (value === "COLLATE" && isWord(next, "PG_CATALOG")) this.#at += 3;
    else if (value === "E" && next?.kind === "string" && next.start === end)
      this.#push(unescaped(this.#take()?.text ?? ""));
    else if (next?.text === "(") this.#call(value, text);
    else if (value === "CURRENT_SCHEMA") this.#push("current_schema()");
    else if (/^(CURRENT|SESSION)_USER$/.test(value) || (value === "USER" && this.#isOfCatalog))
      this.#push("current_user()");
    else if (value === "END") this.#endCase(text);
    else this.#push(text);
  }

  #call(name: string, text: string): void {
    const inner = this.#group();
    const epochOf = name === "EXTRACT" ? /^epoch from (.*)$/is.exec(inner)?.[1] : undefined;
    if (name === "OPERATOR") this.#push(MATCHING[inner] ?? inner, false);
    else if (name === "OVER" || name === "FILTER") this.#wrap((call) => `${call} ${text} (${inner})`);
    else if (epochOf !== undefined) this.#push(`unixepoch(${epochOf}, 'subsec')`);
    else if (name === "NOW") this.#push("datetime('now')");
    else if (name === "TO_TIMESTAMP") this.#push(`datetime(${inner}, 'unixepoch')`);
    else if (this.#isInFrom && (name === "GENERATE_SERIES" || name === "STRING_TO_ARRAY")) {
      // In FROM, a function's alias is also the name of its column.
      const alias = this.#peek(isWord(this.#peek(), "AS") ? 1 : 0);
      const isAlias =
        nameOf(alias) !== undefined && !isWord(alias, ...KEYWORDS, "ORDER", "GROUP", "LEFT", "CROSS", "INNER");
      const [column, call] = [isAlias ? alias?.text : text, `${text}(${inner})`];
      this.#push(
        name === "GENERATE_SERIES" ? `(SELECT value AS ${column} FROM ${call})` : `(SELECT ${call} AS ${column})`,
      );
    } else this.#push(`${text}(${inner})`);
  }

  /** The tokenizer has read `::int` as the parameters `:` and `:int`. */
  #cast(): void {
    let name = this.#take()?.text.slice(1) || this.#take()?.value;
    if (this.#peek()?.text === ".") name = this.#tokens[(this.#at += 2) - 1]?.value;
    if (isWord(this.#peek(), "PRECISION", "VARYING")) this.#at++;
    if (this.#peek()?.text === "(") this.#group();
    if (isWord(this.#peek(), "WITH", "WITHOUT")) this.#at += 3;
    if (this.#peek()?.text === "[]") return void this.#at++;
    const cast = CASTS.find(([pattern]) => pattern.test(name?.toUpperCase() ?? ""))?.[1];
    if (cast !== undefined) return this.#wrap(cast);
    throw new AppError("sql-error", `type "${name}" does not exist`, { hint: "Use SQLite's types and functions." });
  }

  /** Grafana's time filter. As text, its instants would not compare with SQLite's times, which have a space in place of the T. */
  #betweenInstants(): void {
    const [from, , to] = [this.#take(), this.#take(), this.#take()];
    const not = this.#pieces.at(-1)?.text.toUpperCase() === "NOT" ? this.#pieces.pop()?.text : "";
    this.#wrap((time) => `julianday(${time}) ${not} BETWEEN julianday(${from?.text}) AND julianday(${to?.text})`);
  }

  #endCase(text: string): void {
    const start = this.#pieces.findLastIndex((piece) => piece.text.toUpperCase() === "CASE");
    this.#push(text);
    if (start === -1) return;
    const rest = this.#pieces.splice(start + 1);
    this.#wrap((opening) => opening + rest.map((piece) => piece.gap + piece.text).join(""));
  }

  /** Takes the parentheses that open at the next token, and returns what is between them. */
  #group(): string {
    const depth = this.#take()?.depth ?? 0;
    const start = this.#at;
    while ((this.#peek()?.depth ?? depth) > depth) this.#at++;
    if (this.#take()?.text !== ")")
      throw new AppError("sql-error", "incomplete input", { hint: "Close the parenthesis." });
    return new Translation(this.#tokens.slice(start, this.#at - 1), this.#isOfCatalog).text();
  }

  #peek(ahead = 0): Token | undefined {
    return this.#tokens[this.#at + ahead];
  }

  #take(): Token | undefined {
    return this.#tokens[this.#at++];
  }

  #push(text: string, isOperand = true): void {
    this.#pieces.push({ text, isOperand, gap: this.#gap });
  }

  #wrap(change: (text: string) => string): void {
    const { text = "", gap = "" } = this.#pieces.pop() ?? {};
    this.#pieces.push({ text: change(text), isOperand: true, gap: /^['("]/.test(text) ? " " : gap });
  }
}

function unescaped(literal: string): string {
  return literal.replace(/\\(.)/gs, (escape, letter: string) => {
    const character = ESCAPES[letter];
    if (character !== undefined) return character;
    throw new AppError("sql-error", `the escape ${escape} is not available`, { hint: "Pass the text as a parameter." });
  });
}
