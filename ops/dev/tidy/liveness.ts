/** Product code asks `isUpFor` whether a member is up, so that no caller invents a meaning of its own. */
import { type Rule, stringIn } from "./source.ts";

const PRODUCT = /^(packages|regional|global|ops\/cli)\//;
/** These files follow the transitions between states, or only display a state. */
const MAY_COMPARE = /^packages\/membership\/|\/(browser|testing|proof)\/|commands\/members\.ts$/;

export const livenessHasOneRule: Rule = ({ path, isTest, report }) => {
  if (isTest || !PRODUCT.test(path) || MAY_COMPARE.test(path)) return undefined;
  return {
    BinaryExpression(node) {
      if (node.operator.endsWith("==") && stringIn(node.right) === "alive")
        report(node, "Call isUpFor of @patina/base with the purpose, instead of comparing the state.");
    },
  };
};
