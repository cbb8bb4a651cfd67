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
/** The JSON operators, as in `meta ->> 'k'`. Their right side is called the key. */
const ARROW = /^->>?$/;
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
  #isInKey = false;

  constructor(cursor: Cursor, readQuery: () => Query) {
    this.cursor = cursor;
    this.readQuery = readQuery;
  }

  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin: number = PRECEDENCE.loosest): Expression {
    return this.cursor.deeper(() => {
      let left = readOperand(this);
      const isOperandOfArithmetic = levelMin > PRECEDENCE.additive;
      if (isOperandOfArithmetic) left = this.#readArrowsEarly(left);
      for (let level = nextOperatorLevel(this.cursor); level >= levelMin; level = nextOperatorLevel(this.cursor)) {
        left = this.#readOperation(left, level + 1);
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
   * Lets an operand of arithmetic take the arrows after it, although their precedence is lower. Like SQLite, this reads
   * `1 + meta ->> 'k'` as `1 + (meta ->> 'k')`, because PostgreSQL's `(1 + meta) ->> 'k'` is never valid.
   */
  #readArrowsEarly(operand: Expression): Expression {
    // In `meta -> 'a' ->> 'b'`, the second arrow applies to `meta -> 'a'`, so the key 'a' must not take it.
    if (this.#isInKey) return operand;
    let result = operand;
    while (ARROW.test(this.cursor.word())) result = this.#readOperation(result, ABOVE_ARITHMETIC);
    return result;
  }

  /** Parses an operator and its right side. `rightLevel` is the lowest precedence that the right side may contain. */
  #readOperation(operand: Expression, rightLevel: number): Expression {
    if (this.cursor.take("not")) {
      if (this.cursor.take("null")) return not(binary("is", operand, { kind: "null" }));
      // Otherwise NOT must be followed by another operator of its own level, such as BETWEEN, IN or LIKE.
      const levelOfNot = rightLevel - 1;
      if (nextOperatorLevel(this.cursor) !== levelOfNot || this.cursor.word() === "not") throw this.cursor.unexpected();
      return not(this.#readOperation(operand, rightLevel));
    }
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
        if (/^a?symmetric$/.test(this.cursor.word()))
          throw unsupported(
            `BETWEEN ${this.cursor.word().toUpperCase()}`,
            "Put the bounds in order with least and greatest.",
          );
        return {
          kind: "between",
          operand,
          low: this.cursor.until("and", () => this.read(rightLevel)),
          high: this.read(rightLevel),
        };
      case "in":
        return this.cursor.inParentheses(() => {
          if (this.cursor.isAtQuery()) return { kind: "in-query", operand, query: this.readQuery() };
          return { kind: "in", operand, items: this.cursor.word() === ")" ? [] : this.list() };
        });
      case "operator":
        this.cursor.expect("(", "pg_catalog", ".");
        return this.#readBinary(
          this.cursor.until(")", () => this.cursor.next().value),
          operand,
          rightLevel,
        );
      default:
        return this.#readBinary(word, operand, rightLevel);
    }
  }

  #readIs(operand: Expression, rightLevel: number): Expression {
    const hasNot = this.cursor.take("not");
    const hasDistinctFrom = this.cursor.take("distinct", "from");
    // Each of the two negates the test, so IS NOT DISTINCT FROM is a plain IS.
    const isNegated = hasNot !== hasDistinctFrom;
    // After DISTINCT FROM, these words are ordinary column names.
    if (this.cursor.word(-1) !== "from" && /^(document|normalized|nfk?[cd])$/.test(this.cursor.word()))
      throw unsupported(`IS ${this.cursor.word().toUpperCase()}`);
    const test = binary("is", operand, this.cursor.take("unknown") ? { kind: "null" } : this.read(rightLevel));
    return isNegated ? not(test) : test;
  }

  #readBinary(word: string, operand: Expression, rightLevel: number): Expression {
    if (word.startsWith("!~")) return not(this.#readBinary(word.slice(1), operand, rightLevel));
    const operator = Object.hasOwn(SYNONYMS, word) ? (SYNONYMS[word] ?? word) : word;
    const quantifier = this.cursor.takeOne("any", "some", "all");
    if (quantifier !== undefined) {
      // `= ANY` means IN, and `<> ALL` means NOT IN. SQLite has no equivalent of the other combinations.
      if (operator !== (quantifier === "all" ? "<>" : "=")) {
        throw unsupported(`${operator} ${quantifier}`.toUpperCase(), "Use = ANY, <> ALL or EXISTS.");
      }
      const test = this.cursor.inParentheses((): Expression => {
        if (this.cursor.isAtQuery()) return { kind: "in-query", operand, query: this.readQuery() };
        return { kind: "in-array", operand, array: this.read() };
      });
      return quantifier === "all" ? not(test) : test;
    }
    const right = ARROW.test(operator) ? this.#readJsonKey(rightLevel) : this.read(rightLevel);
    if (operator !== "like" && operator !== "ilike") return binary(operator, operand, right);
    const escape: Expression = this.cursor.take("escape") ? this.read(rightLevel) : { kind: "string", text: "\\" };
    return call(`operator ${operator}`, operand, right, escape);
  }

  /**
   * Parses a JSON key. `'k' * 2` is never valid, so `meta ->> 'k' * 2` is read as `(meta ->> 'k') * 2`, like SQLite.
   */
  #readJsonKey(rightLevel: number): Expression {
    const next = this.cursor.peek();
    const wasInKey = this.#isInKey;
    this.#isInKey = true;
    const isTextKey = next?.kind === "string" && Number.isNaN(Number(next.value));
    const key = this.read(isTextKey ? ABOVE_ARITHMETIC : rightLevel);
    this.#isInKey = wasInKey;
    return key;
  }
}
