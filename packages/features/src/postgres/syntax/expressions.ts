/**
 * Parses SQL expressions for the PostgreSQL listener, and produces the tree defined in `tree.ts`. It is a
 * precedence-climbing parser with PostgreSQL's operator precedence. Special syntax, such as LIKE, AT TIME ZONE and
 * `trim(… FROM …)`, is turned into ordinary function calls.
 */
import { unsupported } from "../refusals.js";
import type { Cursor } from "./cursor.js";
import type { Call, Case, Expression, Query, Sort, Window } from "./tree.js";
import { readTypeName } from "./type-names.js";

/** Operators by precedence, from loosest to tightest. The empty entries are the levels of prefix NOT and of signs. */
const LEVELS = [
  "or",
  "and",
  "",
  "is isnull notnull",
  "= == <> != < <= > >=",
  "not between in like ilike glob regexp",
  "operator || -> ->> #> #>> ~ ~* !~ !~* ~~ ~~* !~~ !~~* & | << >> @> <@ && @@ ? #",
  "+ -",
  "* / %",
  "^",
  "at collate",
  "",
  ":: [",
];
const LEVEL = new Map(LEVELS.flatMap((line, i) => (line === "" ? [] : line.split(" ").map((it) => [it, i] as const))));
/** The indexes in `LEVELS` of prefix NOT, of miscellaneous operators such as `||`, and of unary plus and minus. */
const [NOT, OTHER, SIGN] = [2, 6, 11];
const SYNONYMS: Readonly<Record<string, string>> = { "==": "=", "!=": "<>", regexp: "~", "~~": "like", "~~*": "ilike" };
const FRAME =
  /^(rows|range|groups|between|and|unbounded|preceding|following|current|row|exclude|no|others|group|ties|\d+)$/;
const ARROW = /^->>?$/;
const UNIT = /^(year|month|day|hour|minute|second)$/;
const TYPE_OF_LITERAL =
  /^(date|time|timestamp|timestamptz|interval|bool|boolean|text|int|integer|bigint|numeric|jsonb?)$/;

const not = (operand: Expression): Expression => ({ kind: "prefix", operator: "not", operand });
const call = (name: string, ...args: readonly Expression[]): Call => ({ kind: "call", name, args });
const binary = (operator: string, left: Expression, right: Expression): Expression => ({
  kind: "binary",
  operator,
  left,
  right,
});

export class ExpressionReader {
  readonly #cursor: Cursor;
  readonly #query: () => Query;
  /** Set while the right operand of `->` or `->>` is being parsed. */
  #isInKey = false;

  constructor(cursor: Cursor, readQuery: () => Query) {
    this.#cursor = cursor;
    this.#query = readQuery;
  }

  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin = 0): Expression {
    return this.#cursor.deeper(() => {
      let left = this.#operand();
      // Read `1 + meta ->> 'k'` as `1 + (meta ->> 'k')`, like SQLite. PostgreSQL's `(1 + meta) ->> 'k'` is never valid.
      while (levelMin > OTHER + 1 && !this.#isInKey && ARROW.test(this.#cursor.word()))
        left = this.#operation(left, SIGN);
      for (let level = this.#level(); level >= levelMin; level = this.#level()) left = this.#operation(left, level + 1);
      return left;
    });
  }

  list(): Expression[] {
    return this.#cursor.list(() => this.read());
  }

  /** If these keywords come next, consumes them and parses the expression after them. */
  after(...words: readonly string[]): Expression | undefined {
    return this.#cursor.take(...words) ? this.read() : undefined;
  }

  order(): Sort[] {
    if (!this.#cursor.take("order", "by")) return [];
    return this.#cursor.list(() => {
      const by = this.read();
      const direction = this.#cursor.takeOne("asc", "desc") === "desc" ? " DESC" : "";
      const nulls = ["first", "last"].find((place) => this.#cursor.take("nulls", place));
      return { by, direction: nulls === undefined ? direction : `${direction} NULLS ${nulls}` };
    });
  }

  window(): Window {
    return this.#cursor.inParentheses(() => {
      const hasBase =
        this.#cursor.isAtName() && this.#cursor.word() !== "partition" && !FRAME.test(this.#cursor.word());
      const base = hasBase ? this.#cursor.name() : undefined;
      const partition = this.#cursor.take("partition", "by") ? this.list() : [];
      const order = this.order();
      let frame = "";
      const piece = (): string =>
        this.#cursor.peek()?.kind === "number" ? (this.#cursor.peek()?.value ?? "") : this.#cursor.word();
      while (FRAME.test(piece())) frame += ` ${this.#cursor.next().value}`;
      if (frame !== "" && this.#cursor.word() !== ")")
        throw unsupported(
          "a frame with anything but plain integers",
          "For an interval, order by extract(epoch from …).",
        );
      return { base, partition, order, frame };
    });
  }

  /** Parses a function call, starting at the parenthesis after its name. */
  call(name: string): Call {
    const head = this.#cursor.inParentheses(() => this.#arguments(name));
    const filter = this.#cursor.take("filter", "(", "where") ? this.#cursor.until(")", () => this.read()) : undefined;
    if (this.#cursor.take("within", "group"))
      throw unsupported("WITHIN GROUP", "Use a window function, such as ntile.");
    if (!this.#cursor.take("over")) return { ...head, filter };
    return { ...head, filter, over: this.#cursor.word() === "(" ? this.window() : this.#cursor.name() };
  }

  /** Returns the precedence of the next token, or -1 if it is not an operator. */
  #level(): number {
    const [word, next] = [this.#cursor.word(), this.#cursor.word(1)];
    const isName = (word === "at" && next !== "time") || (word === "operator" && next !== "(");
    return isName ? -1 : (LEVEL.get(word) ?? -1);
  }

  /** Parses an operator and its right side. `tighter` is the lowest precedence that the right side may contain. */
  #operation(operand: Expression, tighter: number): Expression {
    if (this.#cursor.take("not")) {
      if (this.#cursor.take("null")) return not(binary("is", operand, { kind: "null" }));
      // Otherwise NOT must be followed by another operator of its own level, such as BETWEEN, IN or LIKE.
      if (this.#level() !== tighter - 1 || this.#cursor.word() === "not") throw this.#cursor.unexpected();
      return not(this.#operation(operand, tighter));
    }
    const { value: word } = this.#cursor.next();
    switch (word) {
      case "::":
        return { kind: "cast", operand, type: readTypeName(this.#cursor) };
      case "[":
        return { kind: "subscript", operand, index: this.#cursor.until("]", () => this.read()) };
      case "collate":
        this.#cursor.take("pg_catalog", ".");
        return { kind: "collate", operand, name: this.#cursor.name() };
      case "at":
        this.#cursor.expect("time", "zone");
        return call("timezone", this.read(tighter), operand);
      case "isnull":
        return binary("is", operand, { kind: "null" });
      case "notnull":
        return not(binary("is", operand, { kind: "null" }));
      case "is":
        return this.#is(operand, tighter);
      case "between":
        if (/^a?symmetric$/.test(this.#cursor.word()))
          throw unsupported(
            `BETWEEN ${this.#cursor.word().toUpperCase()}`,
            "Put the bounds in order with least and greatest.",
          );
        return {
          kind: "between",
          operand,
          low: this.#cursor.until("and", () => this.read(tighter)),
          high: this.read(tighter),
        };
      case "in":
        return this.#cursor.inParentheses(() => {
          if (this.#cursor.isAtQuery()) return { kind: "in-query", operand, query: this.#query() };
          return { kind: "in", operand, items: this.#cursor.word() === ")" ? [] : this.list() };
        });
      case "operator":
        this.#cursor.expect("(", "pg_catalog", ".");
        return this.#binary(
          this.#cursor.until(")", () => this.#cursor.next().value),
          operand,
          tighter,
        );
      default:
        return this.#binary(word, operand, tighter);
    }
  }

  #is(operand: Expression, tighter: number): Expression {
    const hasNot = this.#cursor.take("not");
    const hasDistinctFrom = this.#cursor.take("distinct", "from");
    // Each of the two negates the test, so IS NOT DISTINCT FROM is a plain IS.
    const isNegated = hasNot !== hasDistinctFrom;
    // After DISTINCT FROM, these words are ordinary column names.
    if (this.#cursor.word(-1) !== "from" && /^(document|normalized|nfk?[cd])$/.test(this.#cursor.word()))
      throw unsupported(`IS ${this.#cursor.word().toUpperCase()}`);
    const test = binary("is", operand, this.#cursor.take("unknown") ? { kind: "null" } : this.read(tighter));
    return isNegated ? not(test) : test;
  }

  #binary(word: string, operand: Expression, tighter: number): Expression {
    if (word.startsWith("!~")) return not(this.#binary(word.slice(1), operand, tighter));
    const operator = Object.hasOwn(SYNONYMS, word) ? (SYNONYMS[word] ?? word) : word;
    const quantifier = this.#cursor.takeOne("any", "some", "all");
    if (quantifier !== undefined) {
      // `= ANY` means IN, and `<> ALL` means NOT IN. SQLite has no equivalent of the other combinations.
      if (operator !== (quantifier === "all" ? "<>" : "=")) {
        throw unsupported(`${operator} ${quantifier}`.toUpperCase(), "Use = ANY, <> ALL or EXISTS.");
      }
      const test = this.#cursor.inParentheses((): Expression => {
        if (this.#cursor.isAtQuery()) return { kind: "in-query", operand, query: this.#query() };
        return { kind: "in-array", operand, array: this.read() };
      });
      return quantifier === "all" ? not(test) : test;
    }
    const right = ARROW.test(operator) ? this.#key(tighter) : this.read(tighter);
    if (operator !== "like" && operator !== "ilike") return binary(operator, operand, right);
    const escape: Expression = this.#cursor.take("escape") ? this.read(tighter) : { kind: "string", text: "\\" };
    return call(`operator ${operator}`, operand, right, escape);
  }

  /**
   * Parses a JSON key. `'k' * 2` is never valid, so `meta ->> 'k' * 2` is read as `(meta ->> 'k') * 2`, like SQLite.
   */
  #key(tighter: number): Expression {
    const next = this.#cursor.peek();
    const wasInKey = this.#isInKey;
    this.#isInKey = true;
    const key = this.read(next?.kind === "string" && Number.isNaN(Number(next.value)) ? SIGN : tighter);
    this.#isInKey = wasInKey;
    return key;
  }

  #operand(): Expression {
    const { kind } = this.#cursor.peek() ?? {};
    if (kind === "number" || kind === "string" || kind === "blob") return { kind, text: this.#cursor.next().value };
    if (kind === "parameter") return { kind, number: Number(this.#cursor.next().value) };
    const operator = this.#cursor.takeOne("not", "-", "+", "~");
    if (operator !== undefined) {
      return {
        kind: "prefix",
        operator,
        operand: this.read({ not: NOT, "~": OTHER + 1, "-": SIGN, "+": SIGN }[operator]),
      };
    }
    if (this.#cursor.take("(")) return this.#cursor.until(")", () => this.#parenthesized());
    if (this.#cursor.take("null")) return { kind: "null" };
    const truth = this.#cursor.takeOne("true", "false");
    if (truth !== undefined) return { kind: "boolean", value: truth === "true" };
    if (this.#cursor.take("case")) return this.#cursor.until("end", () => this.#case());
    if (this.#cursor.take("exists")) return { kind: "exists", query: this.#cursor.inParentheses(this.#query) };
    if (this.#cursor.take("array", "[")) {
      return { kind: "array", items: this.#cursor.take("]") ? [] : this.#cursor.until("]", () => this.list()) };
    }
    if (this.#cursor.take("cast", "(")) {
      const operand = this.#cursor.until("as", () => this.read());
      return { kind: "cast", operand, type: this.#cursor.until(")", () => readTypeName(this.#cursor)) };
    }
    // A type's name starts a literal only in forms such as `date '…'` or `timestamp with time zone '…'`. Otherwise it
    // names a column or a function.
    const hasLiteral =
      this.#cursor.peek(1)?.kind === "string" ||
      (this.#cursor.word(1).startsWith("with") && this.#cursor.word(2) === "time");
    return TYPE_OF_LITERAL.test(this.#cursor.word()) && hasLiteral ? this.#typedLiteral() : this.#columnOrCall();
  }

  #parenthesized(): Expression {
    if (this.#cursor.isAtQuery()) return { kind: "subquery", query: this.#query() };
    const first = this.read();
    return this.#cursor.take(",") ? { kind: "row", items: [first, ...this.list()] } : first;
  }

  #typedLiteral(): Expression {
    const type = readTypeName(this.#cursor);
    let text = this.#cursor.name();
    if (type.name === "interval" && UNIT.test(this.#cursor.word())) {
      if (!/^-?\d+$/.test(text))
        throw unsupported("a unit after this interval", "Write it inside: interval '90 minutes'.");
      text += ` ${this.#cursor.name()}`;
    }
    return { kind: "cast", operand: { kind: "string", text }, type };
  }

  #columnOrCall(): Expression {
    // These keywords are reserved, but are also the names of functions.
    const isCall = /^(left|right|like|glob)$/.test(this.#cursor.word()) && this.#cursor.word(1) === "(";
    if (!isCall && !this.#cursor.isAtName()) throw this.#cursor.unexpected();
    // Keep only the last two parts of a qualified name such as `public.machines.id`.
    let [table, name]: [string | undefined, string] = [undefined, this.#cursor.name()];
    while (this.#cursor.take(".")) [table, name] = [name, this.#cursor.name()];
    return this.#cursor.word() === "(" ? this.call(name) : { kind: "column", table, name };
  }

  #case(): Case {
    const subject = this.#cursor.word() === "when" ? undefined : this.read();
    const branches = [];
    do {
      this.#cursor.expect("when");
      branches.push({ when: this.#cursor.until("then", () => this.read()), result: this.read() });
    } while (this.#cursor.word() === "when");
    return { kind: "case", subject, branches, otherwise: this.after("else") };
  }

  #arguments(name: string): Call {
    if (this.#cursor.take("*") || this.#cursor.word() === ")") return call(name);
    if (name === "extract")
      return call(name, { kind: "string", text: this.#cursor.until("from", () => this.#cursor.name()) }, this.read());
    if (name === "position")
      return call(
        name,
        this.#cursor.until("in", () => this.read(OTHER)),
        this.read(),
      );
    if (name === "trim") return this.#trim();
    const isDistinct = this.#cursor.takeOne("distinct", "all") === "distinct";
    const args = this.list();
    if (name === "substring" && args.length === 1) {
      args.push(this.after("from") ?? { kind: "number", text: "1" });
      if (this.#cursor.take("for")) args.push(this.read());
    }
    return { ...call(name, ...args), isDistinct, order: this.order() };
  }

  #trim(): Call {
    const side = this.#cursor.takeOne("leading", "trailing", "both") ?? "both";
    const name = { leading: "ltrim", trailing: "rtrim", both: "btrim" }[side];
    const first = this.#cursor.word() === "from" ? [] : this.list();
    // In `trim('x' FROM name)` the characters come first, whereas the function takes them last.
    return this.#cursor.take("from") ? call(name, this.read(), ...first) : call(name, ...first);
  }
}
