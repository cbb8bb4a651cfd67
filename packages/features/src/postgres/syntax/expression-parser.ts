/**
 * Declares what the parsers of operands and function calls need in order to parse the expressions nested in them.
 * `ExpressionReader` implements it. That class calls those parsers, so importing it from them would be circular.
 */
import type { Cursor } from "./cursor.ts";
import type { Expression, Query } from "./tree.ts";

export interface ExpressionParser {
  readonly cursor: Cursor;
  readonly readQuery: () => Query;
  /** Parses an expression, and stops at the first operator whose precedence is below `levelMin`. */
  read(levelMin?: number): Expression;
  /** Parses expressions that are separated by commas. */
  list(): Expression[];
  /** If these keywords come next, consumes them and parses the expression after them. */
  readIfIntroducedBy(...words: readonly string[]): Expression | undefined;
}
