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
  readonly #in: Cursor;
  readonly #query: () => Query;
  /** Set while the right operand of `->` or `->>` is being parsed. */
  #isInKey = false;

  constructor(cursor: Cursor, readQuery: () => Query) {
    this.#in = cursor;
    this.#query = readQuery;
  }

  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin = 0): Expression {
    return this.#in.deeper(() => {
      let left = this.#operand();
      // Read `1 + meta ->> 'k'` as `1 + (meta ->> 'k')`, like SQLite. PostgreSQL's `(1 + meta) ->> 'k'` is never valid.
      while (levelMin > OTHER + 1 && !this.#isInKey && ARROW.test(this.#in.word())) left = this.#operation(left, SIGN);
      for (let level = this.#level(); level >= levelMin; level = this.#level()) left = this.#operation(left, level + 1);
      return left;
    });
  }

  list(): Expression[] {
    return this.#in.list(() => this.read());
  }

  /** If these keywords come next, consumes them and parses the expression after them. */
  after(...words: readonly string[]): Expression | undefined {
    return this.#in.take(...words) ? this.read() : undefined;
  }

  order(): Sort[] {
    if (!this.#in.take("order", "by")) return [];
    return this.#in.list(() => {
      const by = this.read();
      const direction = this.#in.takeOne("asc", "desc") === "desc" ? " DESC" : "";
      const nulls = ["first", "last"].find((place) => this.#in.take("nulls", place));
      return { by, direction: nulls === undefined ? direction : `${direction} NULLS ${nulls}` };
    });
  }

  window(): Window {
    return this.#in.inParentheses(() => {
      const hasBase = this.#in.isAtName() && this.#in.word() !== "partition" && !FRAME.test(this.#in.word());
      const base = hasBase ? this.#in.name() : undefined;
      const partition = this.#in.take("partition", "by") ? this.list() : [];
      const order = this.order();
      let frame = "";
      const piece = (): string =>
        this.#in.peek()?.kind === "number" ? (this.#in.peek()?.value ?? "") : this.#in.word();
      while (FRAME.test(piece())) frame += ` ${this.#in.next().value}`;
      if (frame !== "" && this.#in.word() !== ")")
        throw unsupported(
          "a frame with anything but plain integers",
          "For an interval, order by extract(epoch from …).",
        );
      return { base, partition, order, frame };
    });
  }

  /** Parses a function call, starting at the parenthesis after its name. */
  call(name: string): Call {
    const head = this.#in.inParentheses(() => this.#arguments(name));
    const filter = this.#in.take("filter", "(", "where") ? this.#in.until(")", () => this.read()) : undefined;
    if (this.#in.take("within", "group")) throw unsupported("WITHIN GROUP", "Use a window function, such as ntile.");
    if (!this.#in.take("over")) return { ...head, filter };
    return { ...head, filter, over: this.#in.word() === "(" ? this.window() : this.#in.name() };
  }

  /** Returns the precedence of the next token, or -1 if it is not an operator. */
  #level(): number {
    const [word, next] = [this.#in.word(), this.#in.word(1)];
    const isName = (word === "at" && next !== "time") || (word === "operator" && next !== "(");
    return isName ? -1 : (LEVEL.get(word) ?? -1);
  }

  /** Parses an operator and its right side. `tighter` is the lowest precedence that the right side may contain. */
  #operation(operand: Expression, tighter: number): Expression {
    if (this.#in.take("not")) {
      if (this.#in.take("null")) return not(binary("is", operand, { kind: "null" }));
      if (this.#level() !== tighter - 1 || this.#in.word() === "not") throw this.#in.unexpected();
      return not(this.#operation(operand, tighter));
    }
    const { value: word } = this.#in.next();
    switch (word) {
      case "::":
        return { kind: "cast", operand, type: readTypeName(this.#in) };
      case "[":
        return { kind: "subscript", operand, index: this.#in.until("]", () => this.read()) };
      case "collate":
        this.#in.take("pg_catalog", ".");
        return { kind: "collate", operand, name: this.#in.name() };
      case "at":
        this.#in.expect("time", "zone");
        return call("timezone", this.read(tighter), operand);
      case "isnull":
        return binary("is", operand, { kind: "null" });
      case "notnull":
        return not(binary("is", operand, { kind: "null" }));
      case "is":
        return this.#is(operand, tighter);
      case "between":
        if (/^a?symmetric$/.test(this.#in.word()))
          throw unsupported(
            `BETWEEN ${this.#in.word().toUpperCase()}`,
            "Put the bounds in order with least and greatest.",
          );
        return {
          kind: "between",
          operand,
          low: this.#in.until("and", () => this.read(tighter)),
          high: this.read(tighter),
        };
      case "in":
        return this.#in.inParentheses(() => {
          if (this.#in.isAtQuery()) return { kind: "in-query", operand, query: this.#query() };
          return { kind: "in", operand, items: this.#in.word() === ")" ? [] : this.list() };
        });
      case "operator":
        this.#in.expect("(", "pg_catalog", ".");
        return this.#binary(
          this.#in.until(")", () => this.#in.next().value),
          operand,
          tighter,
        );
      default:
        return this.#binary(word, operand, tighter);
    }
  }

  #is(operand: Expression, tighter: number): Expression {
    const isNegated = this.#in.take("not") !== this.#in.take("distinct", "from");
    if (this.#in.word(-1) !== "from" && /^(document|normalized|nfk?[cd])$/.test(this.#in.word()))
      throw unsupported(`IS ${this.#in.word().toUpperCase()}`);
    const test = binary("is", operand, this.#in.take("unknown") ? { kind: "null" } : this.read(tighter));
    return isNegated ? not(test) : test;
  }

  #binary(word: string, operand: Expression, tighter: number): Expression {
    if (word.startsWith("!~")) return not(this.#binary(word.slice(1), operand, tighter));
    const operator = Object.hasOwn(SYNONYMS, word) ? (SYNONYMS[word] ?? word) : word;
    const quantifier = this.#in.takeOne("any", "some", "all");
    if (quantifier !== undefined) {
      if (operator !== (quantifier === "all" ? "<>" : "=")) {
        throw unsupported(`${operator} ${quantifier}`.toUpperCase(), "Use = ANY, <> ALL or EXISTS.");
      }
      const test = this.#in.inParentheses((): Expression => {
        if (this.#in.isAtQuery()) return { kind: "in-query", operand, query: this.#query() };
        return { kind: "in-array", operand, array: this.read() };
      });
      return quantifier === "all" ? not(test) : test;
    }
    const right = ARROW.test(operator) ? this.#key(tighter) : this.read(tighter);
    if (operator !== "like" && operator !== "ilike") return binary(operator, operand, right);
    const escape: Expression = this.#in.take("escape") ? this.read(tighter) : { kind: "string", text: "\\" };
    return call(`operator ${operator}`, operand, right, escape);
  }

  /**
   * Parses a JSON key. `'k' * 2` is never valid, so `meta ->> 'k' * 2` is read as `(meta ->> 'k') * 2`, like SQLite.
   */
  #key(tighter: number): Expression {
    const [next, wasInKey] = [this.#in.peek(), this.#isInKey];
    this.#isInKey = true;
    const key = this.read(next?.kind === "string" && Number.isNaN(Number(next.value)) ? SIGN : tighter);
    this.#isInKey = wasInKey;
    return key;
  }

  #operand(): Expression {
    const { kind } = this.#in.peek() ?? {};
    if (kind === "number" || kind === "string" || kind === "blob") return { kind, text: this.#in.next().value };
    if (kind === "parameter") return { kind, number: Number(this.#in.next().value) };
    const operator = this.#in.takeOne("not", "-", "+", "~");
    if (operator !== undefined) {
      return {
        kind: "prefix",
        operator,
        operand: this.read({ not: NOT, "~": OTHER + 1, "-": SIGN, "+": SIGN }[operator]),
      };
    }
    if (this.#in.take("(")) return this.#in.until(")", () => this.#parenthesized());
    if (this.#in.take("null")) return { kind: "null" };
    const truth = this.#in.takeOne("true", "false");
    if (truth !== undefined) return { kind: "boolean", value: truth === "true" };
    if (this.#in.take("case")) return this.#in.until("end", () => this.#case());
    if (this.#in.take("exists")) return { kind: "exists", query: this.#in.inParentheses(this.#query) };
    if (this.#in.take("array", "[")) {
      return { kind: "array", items: this.#in.take("]") ? [] : this.#in.until("]", () => this.list()) };
    }
    if (this.#in.take("cast", "(")) {
      const operand = this.#in.until("as", () => this.read());
      return { kind: "cast", operand, type: this.#in.until(")", () => readTypeName(this.#in)) };
    }
    const hasLiteral =
      this.#in.peek(1)?.kind === "string" || (this.#in.word(1).startsWith("with") && this.#in.word(2) === "time");
    return TYPE_OF_LITERAL.test(this.#in.word()) && hasLiteral ? this.#typedLiteral() : this.#named();
  }

  #parenthesized(): Expression {
    if (this.#in.isAtQuery()) return { kind: "subquery", query: this.#query() };
    const first = this.read();
    return this.#in.take(",") ? { kind: "row", items: [first, ...this.list()] } : first;
  }

  #typedLiteral(): Expression {
    const type = readTypeName(this.#in);
    let text = this.#in.name();
    if (type.name === "interval" && UNIT.test(this.#in.word())) {
      if (!/^-?\d+$/.test(text))
        throw unsupported("a unit after this interval", "Write it inside: interval '90 minutes'.");
      text += ` ${this.#in.name()}`;
    }
    return { kind: "cast", operand: { kind: "string", text }, type };
  }

  #named(): Expression {
    const isCall = /^(left|right|like|glob)$/.test(this.#in.word()) && this.#in.word(1) === "(";
    if (!isCall && !this.#in.isAtName()) throw this.#in.unexpected();
    let [table, name]: [string | undefined, string] = [undefined, this.#in.name()];
    while (this.#in.take(".")) [table, name] = [name, this.#in.name()];
    return this.#in.word() === "(" ? this.call(name) : { kind: "column", table, name };
  }

  #case(): Case {
    const subject = this.#in.word() === "when" ? undefined : this.read();
    const branches = [];
    do {
      this.#in.expect("when");
      branches.push({ when: this.#in.until("then", () => this.read()), result: this.read() });
    } while (this.#in.word() === "when");
    return { kind: "case", subject, branches, otherwise: this.after("else") };
  }

  #arguments(name: string): Call {
    if (this.#in.take("*") || this.#in.word() === ")") return call(name);
    if (name === "extract")
      return call(name, { kind: "string", text: this.#in.until("from", () => this.#in.name()) }, this.read());
    if (name === "position")
      return call(
        name,
        this.#in.until("in", () => this.read(OTHER)),
        this.read(),
      );
    if (name === "trim") return this.#trim();
    const isDistinct = this.#in.takeOne("distinct", "all") === "distinct";
    const args = this.list();
    if (name === "substring" && args.length === 1) {
      args.push(this.after("from") ?? { kind: "number", text: "1" });
      if (this.#in.take("for")) args.push(this.read());
    }
    return { ...call(name, ...args), isDistinct, order: this.order() };
  }

  #trim(): Call {
    const side = this.#in.takeOne("leading", "trailing", "both") ?? "both";
    const name = { leading: "ltrim", trailing: "rtrim", both: "btrim" }[side];
    const first = this.#in.word() === "from" ? [] : this.list();
    return this.#in.take("from") ? call(name, this.read(), ...first) : call(name, ...first);
  }
}
