/**
 * Parses SQL expressions for the PostgreSQL listener into the tree defined in `tree.ts`, by precedence climbing. It
 * reads an operand, and then each following operator with its right side, which may contain only operators that bind
 * more tightly. In `a + b * c - d`, the right side of `+` is therefore `b * c`. LIKE and AT TIME ZONE become function
 * calls, and negated operators such as NOT IN become a NOT around the plain operator.
 *
 * On the token cursor, `word` peeks, `take` consumes the given tokens if they come next, and `until(end, read)` calls
 * `read` and then requires the token `end`.
 */
import { unsupported } from "../refusals.js";
import { call } from "./calls.js";
import type { Cursor } from "./cursor.js";
import type { ExpressionParser } from "./expression-parser.js";
import { readOperand } from "./operands.js";
import { nextOperatorLevel, PRECEDENCE } from "./precedence.js";
import type { Expression, Query } from "./tree.js";
import { readTypeName } from "./type-names.js";

const SYNONYMS: Readonly<Record<string, string>> = { "==": "=", "!=": "<>", regexp: "~", "~~": "like", "~~*": "ilike" };
/** The JSON operators `->` and `->>`, whose right side is called the key. */
const JSON_ARROW = /^->>?$/;
/** Reading at this level stops before any arithmetic operator, since a sign, as in `-x`, binds more tightly. */
const ABOVE_ARITHMETIC = PRECEDENCE.sign;

const not = (operand: Expression): Expression => ({ kind: "prefix", operator: "not", operand });
const binary = (operator: string, left: Expression, right: Expression): Expression => ({
  kind: "binary",
  operator,
  left,
  right,
});

export class ExpressionReader implements ExpressionParser {
  readonly cursor: Cursor;
  readonly readQuery: () => Query;
  /** Set while the right operand of `->` or `->>` is being parsed. */
  #isInJsonKey = false;

  constructor(cursor: Cursor, readQuery: () => Query) {
    this.cursor = cursor;
    this.readQuery = readQuery;
  }

  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin: number = PRECEDENCE.loosest): Expression {
    return this.cursor.deeper(() => {
      let left = readOperand(this);
      const isOperandOfArithmetic = levelMin > PRECEDENCE.additive;
      if (isOperandOfArithmetic) left = this.#extendWithJsonAccess(left);
      for (let level = nextOperatorLevel(this.cursor); level >= levelMin; level = nextOperatorLevel(this.cursor)) {
        const isNegated = this.cursor.take("not");
        left = isNegated ? not(this.#readAfterNot(left, level)) : this.#readOperation(left, level + 1);
      }
      return left;
    });
  }

  list(): Expression[] {
    return this.cursor.list(() => this.read());
  }

  /** If these keywords come next, consumes them and parses the expression after them. */
  after(...words: readonly string[]): Expression | undefined {
    return this.cursor.take(...words) ? this.read() : undefined;
  }

  /**
   * PostgreSQL reads `1 + meta ->> 'k'` as `(1 + meta) ->> 'k'`, which can never be valid. Like SQLite, this extends
   * the operand `meta` instead, and gives `1 + (meta ->> 'k')`.
   */
  #extendWithJsonAccess(operand: Expression): Expression {
    // In `meta -> 'a' ->> 'b'`, the second arrow applies to `meta -> 'a'`, so the key 'a' must not take it.
    if (this.#isInJsonKey) return operand;
    let result = operand;
    while (JSON_ARROW.test(this.cursor.word())) result = this.#readOperation(result, ABOVE_ARITHMETIC);
    return result;
  }

  /** The key in `list ->> 1 * 2` is `1 * 2`. In `meta ->> 'k' * 2` it is only 'k', as text cannot be multiplied. */
  #readJsonKey(rightLevel: number): Expression {
    const next = this.cursor.peek();
    const isTextKey = next?.kind === "string" && Number.isNaN(Number(next.value));
    const wasInKey = this.#isInJsonKey;
    this.#isInJsonKey = true;
    const key = this.read(isTextKey ? ABOVE_ARITHMETIC : rightLevel);
    this.#isInJsonKey = wasInKey;
    return key;
  }

  /** Parses an operator and its right side. `rightLevel` is the lowest precedence that the right side may contain. */
  #readOperation(operand: Expression, rightLevel: number): Expression {
    const { value: word } = this.cursor.next();
    switch (word) {
      case "::":
        return { kind: "cast", operand, type: readTypeName(this.cursor) };
      case "[":
        return { kind: "subscript", operand, index: this.cursor.until("]", () => this.read()) };
      case "collate":
        this.cursor.take("pg_catalog", ".");
        return { kind: "collate", operand, name: this.cursor.name() };
      case "at":
        this.cursor.expect("time", "zone");
        return call("timezone", this.read(rightLevel), operand);
      case "isnull":
        return binary("is", operand, { kind: "null" });
      case "notnull":
        return not(binary("is", operand, { kind: "null" }));
      case "is":
        return this.#readIs(operand, rightLevel);
      case "between":
        return this.#readBetween(operand, rightLevel);
      case "in":
        return this.cursor.inParentheses(() => {
          if (this.cursor.isAtQuery()) return { kind: "in-query", operand, query: this.readQuery() };
          return { kind: "in", operand, items: this.cursor.word() === ")" ? [] : this.list() };
        });
      case "operator": {
        // `a OPERATOR(pg_catalog.+) b` is the schema-qualified spelling of `a + b`.
        this.cursor.expect("(", "pg_catalog", ".");
        const symbol = this.cursor.until(")", () => this.cursor.next().value);
        return this.#readBinary(symbol, operand, rightLevel);
      }
      default:
        return this.#readBinary(word, operand, rightLevel);
    }
  }

  /** After an operand, NOT is followed by NULL, or by an operator of its own level such as BETWEEN, IN or LIKE. */
  #readAfterNot(operand: Expression, level: number): Expression {
    if (this.cursor.take("null")) return binary("is", operand, { kind: "null" });
    const isNegatable = nextOperatorLevel(this.cursor) === level && this.cursor.word() !== "not";
    if (!isNegatable) throw this.cursor.unexpected();
    return this.#readOperation(operand, level + 1);
  }

  #readBetween(operand: Expression, rightLevel: number): Expression {
    const modifier = this.cursor.word();
    if (modifier === "symmetric" || modifier === "asymmetric")
      throw unsupported(`BETWEEN ${modifier.toUpperCase()}`, "Put the bounds in order with least and greatest.");
    const low = this.cursor.until("and", () => this.read(rightLevel));
    const high = this.read(rightLevel);
    return { kind: "between", operand, low, high };
  }

  #readIs(operand: Expression, rightLevel: number): Expression {
    const hasNot = this.cursor.take("not");
    const hasDistinctFrom = this.cursor.take("distinct", "from");
    // Each of the two negates the test, so IS NOT DISTINCT FROM is a plain IS.
    const isNegated = hasNot !== hasDistinctFrom;
    // Reject the XML and Unicode tests, such as IS DOCUMENT. After DISTINCT FROM, these words are column names.
    if (!hasDistinctFrom && /^(document|normalized|nfk?[cd])$/.test(this.cursor.word()))
      throw unsupported(`IS ${this.cursor.word().toUpperCase()}`);
    const test = binary("is", operand, this.cursor.take("unknown") ? { kind: "null" } : this.read(rightLevel));
    return isNegated ? not(test) : test;
  }

  #readBinary(word: string, operand: Expression, rightLevel: number): Expression {
    // `!~` negates the regular expression match `~`, and `!~~` negates `~~` (LIKE).
    if (word.startsWith("!~")) return not(this.#readBinary(word.slice(1), operand, rightLevel));
    const operator = Object.hasOwn(SYNONYMS, word) ? (SYNONYMS[word] ?? word) : word;
    const quantifier = this.cursor.takeOne("any", "some", "all");
    if (quantifier !== undefined) return this.#readAnyOrAll(operand, operator, quantifier);
    const right = JSON_ARROW.test(operator) ? this.#readJsonKey(rightLevel) : this.read(rightLevel);
    if (operator !== "like" && operator !== "ilike") return binary(operator, operand, right);
    const escape: Expression = this.cursor.take("escape") ? this.read(rightLevel) : { kind: "string", text: "\\" };
    return call(`operator ${operator}`, operand, right, escape);
  }

  /** `= ANY (…)` means IN, and `<> ALL (…)` means NOT IN. SQLite has no equivalent of the other combinations. */
  #readAnyOrAll(operand: Expression, operator: string, quantifier: string): Expression {
    const supportedOperator = quantifier === "all" ? "<>" : "=";
    if (operator !== supportedOperator)
      throw unsupported(`${operator} ${quantifier}`.toUpperCase(), "Use = ANY, <> ALL or EXISTS.");
    const test = this.cursor.inParentheses((): Expression => {
      if (this.cursor.isAtQuery()) return { kind: "in-query", operand, query: this.readQuery() };
      return { kind: "in-array", operand, array: this.read() };
    });
    return quantifier === "all" ? not(test) : test;
  }
}
