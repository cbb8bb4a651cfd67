/** The rules for the form of a file that oxlint cannot express. The others are in `ops/dev/oxlint.json`. */
import ts from "typescript";
import { findInTree, lineOf, type Rule, textWithoutLiterals } from "./source.ts";

const FUNCTION_LINES_MAX = 70;
/** Comments on lines of their own. They do not count, so that nobody shortens them to meet the limit. */
const COMMENT_LINES = /^ *(\/\/.*|\/\*((?!\*\/)[^])*\*\/)\n/gm;
const DISABLED_INDIRECTLY =
  /\b(test|it|describe|suite|bench)(\.\w+)*\.((fails|skipIf|runIf)\b|(only|skip|todo)\b(?!\())/g;
const EMPTY_NAMES = new Set(["util", "utils", "helper", "helpers", "common", "manager", "types", "misc", "shared"]);

/** Oxlint limits the functions of all other files. It cannot exempt the body of a `describe`. */
export const testFunctionsAreShort: Rule = (source) =>
  findInTree(source, (node) => {
    if (!source.path.endsWith(".test.ts")) return undefined;
    if (!ts.isFunctionLike(node) || !("body" in node) || node.body === undefined || isSuite(node)) return undefined;
    const lines = node.getText(source.file).replaceAll(COMMENT_LINES, "").split("\n").length;
    return lines > FUNCTION_LINES_MAX
      ? `split it: ${lines} lines without comments, at most ${FUNCTION_LINES_MAX}`
      : undefined;
  });

export const namesSaySomething: Rule = (source) => {
  const empty = source.path.split("/").find((part) => EMPTY_NAMES.has(part.replace(/(\.test)?\.tsx?$/, "")));
  return empty === undefined ? [] : [{ line: 1, say: `name it after what is in it: ${empty} says nothing` }];
};

export const filesOpenWithAComment: Rule = (source) => {
  const opening = source.text.replace(/^#!.*\n/, "").trimStart();
  return /^\/[/*]/.test(opening) ? [] : [{ line: 1, say: "open with a comment: what this is and why it exists" }];
};

/** Oxlint finds direct calls of modifiers such as `.skip`. It misses their use as values, `.fails`, and skips without a reason. */
export const testsAreNotDisabledIndirectly: Rule = (source) =>
  [...textWithoutLiterals(source).matchAll(DISABLED_INDIRECTLY)].map((match) => ({
    line: lineOf(source, match.index),
    say: `${match[0]}: run the test, or skip it with needs or skipBecause`,
  }));

/** A table is a constant whose value is an array or an object. Its comment stands on the line before it. */
export const onlyTablesSkipFormatting: Rule = (source) =>
  [...textWithoutLiterals(source).matchAll(/(prettier|oxfmt)-ignore(?!\n *(export )?const [A-Z_]+\b.* = [[{]\n)/g)].map(
    ({ index }) => ({
      line: lineOf(source, index),
      say: "let the formatter break these lines: only a table of data is exempt",
    }),
  );

/** The body of a `describe` is a list of tests, not one long function. */
function isSuite(node: ts.Node): boolean {
  return ts.isCallExpression(node.parent) && /^(describe|suite)\b/.test(node.parent.expression.getText());
}
