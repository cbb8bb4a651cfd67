/** Product code asks `isUpFor` whether a member is up, so that no caller invents a meaning of its own. */
import ts from "typescript";
import { findInTree, type Rule } from "./source.ts";

const PRODUCT = /^(packages|regional|global|ops\/cli)\//;
/** These files follow the transitions between states, or only display a state. */
const MAY_COMPARE = /^packages\/membership\/|\/(browser|testing|proof)\/|commands\/members\.ts$/;

export const livenessHasOneRule: Rule = (source) => {
  if (source.isTest || !PRODUCT.test(source.path) || MAY_COMPARE.test(source.path)) return [];
  return findInTree(source, (node) => {
    if (!ts.isBinaryExpression(node) || !node.operatorToken.getText(source.file).endsWith("==")) return undefined;
    const isAlive = ts.isStringLiteral(node.right) && node.right.text === "alive";
    return isAlive ? "call isUpFor of @patina/base with the purpose, instead of comparing the state" : undefined;
  });
};
