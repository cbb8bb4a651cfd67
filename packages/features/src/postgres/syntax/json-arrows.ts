/**
 * Adjusts the precedence of the JSON operators `->` and `->>`, whose right side is called the key. In PostgreSQL, they
 * bind less tightly than arithmetic, so `1 + meta ->> 'k'` means `(1 + meta) ->> 'k'`, which can never be valid.
 * Like SQLite, Patina reads it as `1 + (meta ->> 'k')`.
 *
 * `levelMin` is the lowest operator precedence that the expression being parsed may contain.
 */
import type { ExpressionParser } from "./expression-parser.ts";
import { PRECEDENCE } from "./precedence.ts";
import type { Expression } from "./tree.ts";

/** Reading at this level stops before any arithmetic operator, since a sign, as in `-x`, binds more tightly. */
export const ABOVE_ARITHMETIC = PRECEDENCE.sign;

export function isJsonArrow(operator: string): boolean {
  return operator === "->" || operator === "->>";
}

export class JsonArrows {
  readonly #parser: ExpressionParser;
  #isReadingKey = false;

  constructor(parser: ExpressionParser) {
    this.#parser = parser;
  }

  /** Whether the next token is an arrow that belongs to the operand just parsed, such as `meta` in the example. */
  bindsEarly(levelMin: number): boolean {
    // In `meta -> 'a' ->> 'b'`, the second arrow applies to `meta -> 'a'`, so the key 'a' must not take it.
    if (this.#isReadingKey) return false;
    const isOperandOfArithmetic = levelMin > PRECEDENCE.additive;
    return isOperandOfArithmetic && isJsonArrow(this.#parser.cursor.peekWord());
  }

  /** The key in `list ->> 1 * 2` is `1 * 2`. In `meta ->> 'k' * 2` it is only 'k', as text cannot be multiplied. */
  readKey(levelMin: number): Expression {
    const next = this.#parser.cursor.peek();
    const isTextKey = next?.kind === "string" && Number.isNaN(Number(next.value));
    const wasReadingKey = this.#isReadingKey;
    this.#isReadingKey = true;
    const key = this.#parser.read(isTextKey ? ABOVE_ARITHMETIC : levelMin);
    this.#isReadingKey = wasReadingKey;
    return key;
  }
}
