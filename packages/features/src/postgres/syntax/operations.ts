/**
 * Parses one SQL operator and its right side, after `expressions.ts` has parsed the operand on its left. LIKE and
 * AT TIME ZONE become function calls, and negated operators such as NOT IN become a NOT around the plain operator.
 *
 * On the token cursor, `takeIf` consumes a sequence of tokens if it comes next, and `takeOne` one of several
 * alternatives. `readThenExpect("]", read)` calls `read` first, and then requires `]`.
 */
import { unsupported } from "../refusals.ts";
import { call } from "./calls.ts";
import type { Cursor } from "./cursor.ts";
import type { ExpressionParser } from "./expression-parser.ts";
import { isJsonArrow, type JsonArrows } from "./json-arrows.ts";
import { nextOperatorLevel } from "./precedence.ts";
import type { Expression } from "./tree.ts";
import { readTypeName } from "./type-names.ts";

const SYNONYMS: Readonly<Record<string, string>> = { "==": "=", "!=": "<>", regexp: "~", "~~": "like", "~~*": "ilike" };

const backslash = (): Expression => ({ kind: "string", text: "\\" });
const not = (operand: Expression): Expression => ({ kind: "prefix", operator: "not", operand });
const binary = (operator: string, left: Expression, right: Expression): Expression => ({
  kind: "binary",
  operator,
  left,
  right,
});

export class OperationReader {
  readonly #parser: ExpressionParser;
  readonly #cursor: Cursor;
  readonly #jsonArrows: JsonArrows;

  constructor(parser: ExpressionParser, jsonArrows: JsonArrows) {
    this.#parser = parser;
    this.#cursor = parser.cursor;
    this.#jsonArrows = jsonArrows;
  }

  /** Parses an operator and its right side. `rightLevel` is the lowest precedence that the right side may contain. */
  read(operand: Expression, rightLevel: number): Expression {
    const { value: word } = this.#cursor.next();
    switch (word) {
      case "::":
        return { kind: "cast", operand, type: readTypeName(this.#cursor) };
      case "[":
        return { kind: "subscript", operand, index: this.#cursor.readThenExpect("]", () => this.#parser.read()) };
      case "collate":
        this.#cursor.takeIf("pg_catalog", ".");
        return { kind: "collate", operand, name: this.#cursor.readName() };
      case "at":
        this.#cursor.expect("time", "zone");
        return call("timezone", this.#parser.read(rightLevel), operand);
      case "isnull":
        return binary("is", operand, { kind: "null" });
      case "notnull":
        return not(binary("is", operand, { kind: "null" }));
      case "is":
        return this.#readIs(operand, rightLevel);
      case "between":
        return this.#readBetween(operand, rightLevel);
      case "in":
        return this.#cursor.inParentheses(() => {
          if (this.#cursor.isAtQuery()) return { kind: "in-query", operand, query: this.#parser.readQuery() };
          return { kind: "in", operand, items: this.#cursor.peekWord() === ")" ? [] : this.#parser.list() };
        });
      case "operator": {
        // `a OPERATOR(pg_catalog.+) b` is the schema-qualified spelling of `a + b`.
        this.#cursor.expect("(", "pg_catalog", ".");
        const symbol = this.#cursor.readThenExpect(")", () => this.#cursor.next().value);
        return this.#readBinary(symbol, operand, rightLevel);
      }
      default:
        return this.#readBinary(word, operand, rightLevel);
    }
  }

  /** Parses what follows `operand NOT`: either NULL, or an operator of NOT's `level`, such as BETWEEN, IN or LIKE. */
  readNegated(operand: Expression, level: number): Expression {
    if (this.#cursor.takeIf("null")) return not(binary("is", operand, { kind: "null" }));
    const isNegatable = nextOperatorLevel(this.#cursor) === level && this.#cursor.peekWord() !== "not";
    if (!isNegatable) throw this.#cursor.unexpected();
    return not(this.read(operand, level + 1));
  }

  #readBetween(operand: Expression, rightLevel: number): Expression {
    const modifier = this.#cursor.peekWord();
    if (modifier === "symmetric" || modifier === "asymmetric")
      throw unsupported(`BETWEEN ${modifier.toUpperCase()}`, "Put the bounds in order with least and greatest.");
    const low = this.#cursor.readThenExpect("and", () => this.#parser.read(rightLevel));
    const high = this.#parser.read(rightLevel);
    return { kind: "between", operand, low, high };
  }

  #readIs(operand: Expression, rightLevel: number): Expression {
    const hasNot = this.#cursor.takeIf("not");
    const hasDistinctFrom = this.#cursor.takeIf("distinct", "from");
    // Each of the two negates the test, so IS NOT DISTINCT FROM is a plain IS.
    const isNegated = hasNot !== hasDistinctFrom;
    // Reject the XML and Unicode tests, such as IS DOCUMENT. After DISTINCT FROM, these words are column names.
    if (!hasDistinctFrom && /^(document|normalized|nfk?[cd])$/.test(this.#cursor.peekWord()))
      throw unsupported(`IS ${this.#cursor.peekWord().toUpperCase()}`);
    const test = binary(
      "is",
      operand,
      this.#cursor.takeIf("unknown") ? { kind: "null" } : this.#parser.read(rightLevel),
    );
    return isNegated ? not(test) : test;
  }

  #readBinary(word: string, operand: Expression, rightLevel: number): Expression {
    // `!~` negates the regular expression match `~`, and `!~~` negates `~~` (LIKE).
    if (word.startsWith("!~")) return not(this.#readBinary(word.slice(1), operand, rightLevel));
    const operator = Object.hasOwn(SYNONYMS, word) ? (SYNONYMS[word] ?? word) : word;
    const quantifier = this.#cursor.takeOne("any", "some", "all");
    if (quantifier !== undefined) return this.#readAnyOrAll(operand, operator, quantifier);
    const right = isJsonArrow(operator) ? this.#jsonArrows.readKey(rightLevel) : this.#parser.read(rightLevel);
    if (operator !== "like" && operator !== "ilike") return binary(operator, operand, right);
    const escape = this.#cursor.takeIf("escape") ? this.#parser.read(rightLevel) : backslash();
    return call(`operator ${operator}`, operand, right, escape);
  }

  /** `= ANY (…)` means IN, and `<> ALL (…)` means NOT IN. SQLite has no equivalent of the other combinations. */
  #readAnyOrAll(operand: Expression, operator: string, quantifier: string): Expression {
    const supportedOperator = quantifier === "all" ? "<>" : "=";
    if (operator !== supportedOperator)
      throw unsupported(`${operator} ${quantifier}`.toUpperCase(), "Use = ANY, <> ALL or EXISTS.");
    const test = this.#cursor.inParentheses((): Expression => {
      if (this.#cursor.isAtQuery()) return { kind: "in-query", operand, query: this.#parser.readQuery() };
      return { kind: "in-array", operand, array: this.#parser.read() };
    });
    return quantifier === "all" ? not(test) : test;
  }
}
