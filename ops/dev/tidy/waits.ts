/** A test that waits for a condition gives a busy computer enough time. A promised delay is asserted by a call of its own. */
import type { ESTree } from "@oxlint/plugins";
import type { Rule } from "./source.ts";

/** As in `until` of the test kit, and for `expect.poll` in vitest.config.ts. */
const PATIENCE_MS = 20_000;
/** The place of the argument with the time, and the time without that argument. */
const WAITS: Readonly<Record<string, readonly [at: number, usualMs: number]>> = {
  until: [2, PATIENCE_MS],
  "expect.poll": [1, PATIENCE_MS],
  "vi.waitFor": [1, 1000],
};

export const waitsArePatient: Rule = ({ path, isTest, text, report }) => {
  if (!isTest || path === "ops/testkit/src/until.test.ts") return undefined;
  return {
    CallExpression(node) {
      const name = text.slice(...node.callee.range);
      const wait = Object.hasOwn(WAITS, name) ? WAITS[name] : undefined;
      if (wait === undefined || timeIn(node.arguments[wait[0]], wait[1]) >= PATIENCE_MS) return;
      report(node, `Let ${name} wait for at least ${PATIENCE_MS} ms, and assert a promised delay with expectWithin.`);
    },
  };
};

/** A time that is not written as a number counts as long enough. */
function timeIn(argument: ESTree.Node | undefined, usualMs: number): number {
  if (argument === undefined) return usualMs;
  if (argument.type === "Literal") return Number(argument.value);
  if (argument.type !== "ObjectExpression") return Infinity;
  const timeout = argument.properties
    .filter((it) => it.type === "Property")
    .find(({ key }) => key.type === "Identifier" && key.name === "timeout");
  return timeIn(timeout?.value, usualMs);
}
