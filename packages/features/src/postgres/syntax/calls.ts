/**
 * Parses a function call for the PostgreSQL listener, with the clauses of aggregates and window functions, as in
 * `count(DISTINCT app) FILTER (WHERE …) OVER (…)`. Special syntax becomes ordinary arguments, so `extract(year FROM t)`
 * is read as `extract('year', t)`. The query parser also uses this file for its ORDER BY and WINDOW clauses.
 *
 * `parser.read()` parses one expression. The token cursor has these methods:
 * - `takeIf(a, b)` consumes the sequence `a b` if it comes next, and returns whether it did.
 * - `takeOne(a, b)` consumes and returns either token.
 * - `readThenExpect(end, read)` calls `read`, and then requires the token `end`.
 */
import { unsupported } from "../refusals.ts";
import type { ExpressionParser } from "./expression-parser.ts";
import { PRECEDENCE } from "./precedence.ts";
import type { Call, Expression, Sort, Window } from "./tree.ts";

/** The tokens that a window frame may consist of, as in `ROWS BETWEEN 2 PRECEDING AND CURRENT ROW`. */
const FRAME =
  /^(rows|range|groups|between|and|unbounded|preceding|following|current|row|exclude|no|others|group|ties|\d+)$/;

export const call = (name: string, ...args: readonly Expression[]): Call => ({ kind: "call", name, args });

/** Parses a function call, starting at the parenthesis after its name. */
export function readCall(parser: ExpressionParser, name: string): Call {
  const { cursor } = parser;
  const head = cursor.inParentheses(() => readArguments(parser, name));
  const filter = cursor.takeIf("filter", "(", "where") ? cursor.readThenExpect(")", () => parser.read()) : undefined;
  if (cursor.takeIf("within", "group")) throw unsupported("WITHIN GROUP", "Use a window function, such as ntile.");
  if (!cursor.takeIf("over")) return { ...head, filter };
  return { ...head, filter, over: cursor.peekWord() === "(" ? readWindow(parser) : cursor.readName() };
}

function readArguments(parser: ExpressionParser, name: string): Call {
  const { cursor } = parser;
  if (cursor.takeIf("*") || cursor.peekWord() === ")") return call(name);
  if (name === "extract")
    return call(name, { kind: "string", text: cursor.readThenExpect("from", () => cursor.readName()) }, parser.read());
  // In `position('a' IN name)`, IN separates the arguments, and must not be parsed as an operator. The level
  // `miscellaneous` binds more tightly than IN, so the first argument ends before the IN.
  if (name === "position")
    return call(
      name,
      cursor.readThenExpect("in", () => parser.read(PRECEDENCE.miscellaneous)),
      parser.read(),
    );
  if (name === "trim") return readTrim(parser);
  const isDistinct = cursor.takeOne("distinct", "all") === "distinct";
  const args = parser.list();
  if (name === "substring" && args.length === 1) {
    // `substring(name FROM 2 FOR 3)` becomes `substring(name, 2, 3)`. Without FROM, it starts at 1.
    args.push(parser.readIfIntroducedBy("from") ?? { kind: "number", text: "1" });
    if (cursor.takeIf("for")) args.push(parser.read());
  }
  return { ...call(name, ...args), isDistinct, order: readOrder(parser) };
}

function readTrim(parser: ExpressionParser): Call {
  const { cursor } = parser;
  const side = cursor.takeOne("leading", "trailing", "both") ?? "both";
  const name = { leading: "ltrim", trailing: "rtrim", both: "btrim" }[side];
  const first = cursor.peekWord() === "from" ? [] : parser.list();
  // `trim('x' FROM name)` becomes `btrim(name, 'x')`, with the arguments swapped.
  return cursor.takeIf("from") ? call(name, parser.read(), ...first) : call(name, ...first);
}

export function readOrder(parser: ExpressionParser): Sort[] {
  const { cursor } = parser;
  if (!cursor.takeIf("order", "by")) return [];
  return cursor.list(() => {
    const by = parser.read();
    const direction = cursor.takeOne("asc", "desc") === "desc" ? " DESC" : "";
    const nulls = ["first", "last"].find((place) => cursor.takeIf("nulls", place));
    return { by, direction: nulls === undefined ? direction : `${direction} NULLS ${nulls}` };
  });
}

/** Parses `(base PARTITION BY … ORDER BY … ROWS …)`, where `base` names a window to extend. Each part is optional. */
export function readWindow(parser: ExpressionParser): Window {
  const { cursor } = parser;
  return cursor.inParentheses(() => {
    const hasBase = cursor.isAtName() && cursor.peekWord() !== "partition" && !FRAME.test(cursor.peekWord());
    const base = hasBase ? cursor.readName() : undefined;
    const partition = cursor.takeIf("partition", "by") ? parser.list() : [];
    const order = readOrder(parser);
    // The frame is not parsed. Its words and numbers are copied into SQLite's SQL as they are.
    let frame = "";
    const peekText = (): string =>
      cursor.peek()?.kind === "number" ? (cursor.peek()?.value ?? "") : cursor.peekWord();
    while (FRAME.test(peekText())) frame += ` ${cursor.next().value}`;
    if (frame !== "" && cursor.peekWord() !== ")")
      throw unsupported("a frame with anything but plain integers", "For an interval, order by extract(epoch from …).");
    return { base, partition, order, frame };
  });
}
