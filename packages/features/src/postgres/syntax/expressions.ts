/**
 * Parses SQL expressions for the PostgreSQL listener into a syntax tree, by precedence climbing. The parser reads an
 * operand, and then each following operator with its right side. A right side may contain only operators that bind more
 * tightly (have a higher level). In `a + b * c - d`, the right side of `+` is therefore `b * c`.
 */
import type { Cursor } from "./cursor.ts";
import type { ExpressionParser } from "./expression-parser.ts";
import { ABOVE_ARITHMETIC, JsonArrows } from "./json-arrows.ts";
import { readOperand } from "./operands.ts";
import { OperationReader } from "./operations.ts";
import { nextOperatorLevel, PRECEDENCE } from "./precedence.ts";
import type { Expression, Query } from "./tree.ts";

export class ExpressionReader implements ExpressionParser {
  readonly cursor: Cursor;
  readonly readQuery: () => Query;
  readonly #jsonArrows: JsonArrows;
  readonly #operations: OperationReader;

  constructor(cursor: Cursor, readQuery: () => Query) {
    this.cursor = cursor;
    this.readQuery = readQuery;
    this.#jsonArrows = new JsonArrows(this);
    this.#operations = new OperationReader(this, this.#jsonArrows);
  }

  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin: number = PRECEDENCE.loosest): Expression {
    return this.cursor.withinDepthLimit(() => {
      let left = readOperand(this);
      // By PostgreSQL's precedence, `1 + meta ->> 'k'` means `(1 + meta) ->> 'k'`, which is never valid. So if `left`
      // is an operand of arithmetic and a JSON arrow follows, apply the arrow first: `1 + (meta ->> 'k')`.
      while (this.#jsonArrows.bindsEarly(levelMin)) left = this.#operations.read(left, ABOVE_ARITHMETIC);

      for (let level = nextOperatorLevel(this.cursor); level >= levelMin; level = nextOperatorLevel(this.cursor)) {
        const isNegated = this.cursor.takeIf("not"); // Consumes the NOT of an operator such as NOT IN.
        // With `level + 1`, the right side stops at an equal operator, so `a - b - c` means `(a - b) - c`.
        left = isNegated ? this.#operations.readNegated(left, level) : this.#operations.read(left, level + 1);
      }
      return left;
    });
  }

  list(): Expression[] {
    return this.cursor.list(() => this.read());
  }

  /** If these keywords come next, consumes them and parses the expression after them. */
  readIfIntroducedBy(...words: readonly string[]): Expression | undefined {
    return this.cursor.takeIf(...words) ? this.read() : undefined;
  }
}
