/** The first use of a locale takes about 30 ms, which every program would pay for a module that uses one on import. */
import type { Rule } from "./source.ts";

const USES_LOCALE = "MemberExpression:matches([object.name='Intl'], [property.name=/^(toLocale|localeCompare)/])";

export const localesAreLoadedOnUse: Rule = ({ isTest, report }) => {
  if (isTest) return undefined;
  return {
    [`${USES_LOCALE}:not(:function *)`]: (node) =>
      report(node, "Use Intl inside a function, so that importing this file loads no locale."),
  };
};
