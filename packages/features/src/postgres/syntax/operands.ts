/**
 * Parses one operand of an expression for the PostgreSQL listener: a literal, parameter, column, function call, CASE,
 * CAST, anything in parentheses, or a prefix operator with its argument. For example, `-a * f(b)` has the operands `-a`
 * and `f(b)`. `expressions.ts` calls this, and parses the operators between the operands.
 *
 * On the token cursor, `takeIf(a, b)` consumes the sequence `a b` if it comes next, while `takeOne(a, b)` consumes
 * either token. `readThenExpect(end, read)` calls `read` first, although it is the second argument.
 */
import { unsupported } from "../refusals.ts";
import { readCall } from "./calls.ts";
import type { ExpressionParser } from "./expression-parser.ts";
import { PRECEDENCE } from "./precedence.ts";
import type { Case, Expression } from "./tree.ts";
import { readTypeName } from "./type-names.ts";

const UNIT = /^(year|month|day|hour|minute|second)$/;
const TYPE_OF_LITERAL =
  /^(date|time|timestamp|timestamptz|interval|bool|boolean|text|int|integer|bigint|numeric|jsonb?)$/;
/** The loosest operators that belong to a prefix operator's argument. `NOT a = b` negates the whole comparison. */
const LEVEL_AFTER_PREFIX = {
  not: PRECEDENCE.not,
  "~": PRECEDENCE.additive,
  "-": PRECEDENCE.sign,
  "+": PRECEDENCE.sign,
};

export function readOperand(parser: ExpressionParser): Expression {
  const { cursor } = parser;
  const { kind } = cursor.peek() ?? {};
  if (kind === "number" || kind === "string" || kind === "blob") return { kind, text: cursor.next().value };
  if (kind === "parameter") return { kind, number: Number(cursor.next().value) };
  const operator = cursor.takeOne("not", "-", "+", "~");
  if (operator !== undefined) return { kind: "prefix", operator, operand: parser.read(LEVEL_AFTER_PREFIX[operator]) };
  if (cursor.takeIf("(")) return cursor.readThenExpect(")", () => readParenthesized(parser));
  if (cursor.takeIf("null")) return { kind: "null" };
  const truth = cursor.takeOne("true", "false");
  if (truth !== undefined) return { kind: "boolean", value: truth === "true" };
  if (cursor.takeIf("case")) return cursor.readThenExpect("end", () => readCase(parser));
  if (cursor.takeIf("exists")) return { kind: "exists", query: cursor.inParentheses(parser.readQuery) };
  if (cursor.takeIf("array", "[")) {
    return { kind: "array", items: cursor.takeIf("]") ? [] : cursor.readThenExpect("]", () => parser.list()) };
  }
  if (cursor.takeIf("cast", "(")) {
    const operand = cursor.readThenExpect("as", () => parser.read());
    return { kind: "cast", operand, type: cursor.readThenExpect(")", () => readTypeName(cursor)) };
  }
  // A type's name starts a literal only in forms such as `date '…'` or `timestamp with time zone '…'`. Otherwise it
  // names a column or a function.
  const hasLiteral =
    cursor.peek(1)?.kind === "string" || (cursor.peekWord(1).startsWith("with") && cursor.peekWord(2) === "time");
  return TYPE_OF_LITERAL.test(cursor.peekWord()) && hasLiteral ? readTypedLiteral(parser) : readColumnOrCall(parser);
}

function readParenthesized(parser: ExpressionParser): Expression {
  const { cursor } = parser;
  if (cursor.isAtQuery()) return { kind: "subquery", query: parser.readQuery() };
  const first = parser.read();
  return cursor.takeIf(",") ? { kind: "row", items: [first, ...parser.list()] } : first;
}

/** Parses a literal such as `date '2026-03-01'` as a cast of its string. `interval '5' day` becomes '5 day'. */
function readTypedLiteral(parser: ExpressionParser): Expression {
  const { cursor } = parser;
  const type = readTypeName(cursor);
  let text = cursor.readName(); // `readName` also accepts a quoted string.
  if (type.name === "interval" && UNIT.test(cursor.peekWord())) {
    if (!/^-?\d+$/.test(text))
      throw unsupported("a unit after this interval", "Write it inside: interval '90 minutes'.");
    text += ` ${cursor.readName()}`;
  }
  return { kind: "cast", operand: { kind: "string", text }, type };
}

function readColumnOrCall(parser: ExpressionParser): Expression {
  const { cursor } = parser;
  // These keywords are reserved, but are also the names of functions.
  const isCall = /^(left|right|like|glob)$/.test(cursor.peekWord()) && cursor.peekWord(1) === "(";
  if (!isCall && !cursor.isAtName()) throw cursor.unexpected();
  // Keep only the last two parts of a qualified name such as `public.machines.id`.
  let [table, name]: [string | undefined, string] = [undefined, cursor.readName()];
  while (cursor.takeIf(".")) [table, name] = [name, cursor.readName()];
  return cursor.peekWord() === "(" ? readCall(parser, name) : { kind: "column", table, name };
}

function readCase(parser: ExpressionParser): Case {
  const { cursor } = parser;
  const subject = cursor.peekWord() === "when" ? undefined : parser.read();
  const branches = [];
  do {
    cursor.expect("when");
    branches.push({ when: cursor.readThenExpect("then", () => parser.read()), result: parser.read() });
  } while (cursor.peekWord() === "when");
  return { kind: "case", subject, branches, otherwise: parser.readIfIntroducedBy("else") };
}
