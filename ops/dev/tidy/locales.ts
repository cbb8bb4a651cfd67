/** The first use of a locale takes about 30 ms, which every program would pay for a module that uses one on import. */
import ts from "typescript";
import { findInTree, type Rule } from "./source.ts";

export const localesAreLoadedOnUse: Rule = (source) => {
  if (source.isTest) return [];
  return findInTree(source, (node) =>
    usesLocale(node) && ts.findAncestor(node, ts.isFunctionLike) === undefined
      ? "use Intl inside a function, so that importing this file loads no locale"
      : undefined,
  );
};

function usesLocale(node: ts.Node): boolean {
  if (!ts.isPropertyAccessExpression(node)) return false;
  const isIntl = ts.isIdentifier(node.expression) && node.expression.text === "Intl";
  return isIntl || /^(toLocale|localeCompare)/.test(node.name.text);
}
