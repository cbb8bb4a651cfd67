/** A test that waits for a condition gives a busy computer enough time. A promised delay is asserted by a call of its own. */
import ts from "typescript";
import { findInTree, type Rule } from "./source.ts";

/** As in `until` of the test kit, and for `expect.poll` in vitest.config.ts. */
const PATIENCE_MS = 20_000;
/** The place of the argument with the time, and the time without that argument. */
const WAITS: Readonly<Record<string, readonly [at: number, usualMs: number]>> = {
  until: [2, PATIENCE_MS],
  "expect.poll": [1, PATIENCE_MS],
  "vi.waitFor": [1, 1000],
};

export const waitsArePatient: Rule = (source) => {
  if (!source.isTest || source.path === "ops/testkit/src/until.test.ts") return [];
  return findInTree(source, (node) => {
    if (!ts.isCallExpression(node)) return undefined;
    const name = node.expression.getText(source.file);
    const wait = Object.hasOwn(WAITS, name) ? WAITS[name] : undefined;
    if (wait === undefined || timeIn(node.arguments[wait[0]], wait[1]) >= PATIENCE_MS) return undefined;
    return `let ${name} wait for at least ${PATIENCE_MS} ms, and assert a promised delay with expectWithin`;
  });
};

/** A time that is not written as a number counts as long enough. */
function timeIn(argument: ts.Expression | undefined, usualMs: number): number {
  if (argument === undefined) return usualMs;
  if (ts.isNumericLiteral(argument)) return Number(argument.text);
  if (!ts.isObjectLiteralExpression(argument)) return Infinity;
  const timeout = argument.properties.find(({ name }) => name?.getText() === "timeout");
  if (timeout === undefined) return usualMs;
  return ts.isPropertyAssignment(timeout) ? timeIn(timeout.initializer, usualMs) : Infinity;
}
