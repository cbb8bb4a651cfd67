/** Product code asks `replica.may` whether it can trust its data, so that no caller invents a formula of its own. */
import type { ESTree } from "@oxlint/plugins";
import type { Rule } from "./source.ts";

const PRODUCT = /^(packages|regional|global)\//;
/** These measure the signals, or turn them into the state. */
const OWNERS = /^packages\/(replication|database)\/|^packages\/base\/src\/replica-state\.ts$|\/proof\//;

/** Each raw signal, as `owner.property`, with the files that need it for something other than trusting the replica. */
const SIGNALS: readonly (readonly [signal: RegExp, readers?: RegExp])[] = [
  [/\.hasSynced$|freshness\.(isStuck|isUneven)$|database\.isComplete$/],
  // They compare the two sides of an event, or emit it.
  [/freshness\.staleSinceMs$/, /\/(telemetry\/src\/log|worker-view|restore-view)\.ts$/],
  // They skip a write that would fail, or explain why it did.
  [/\.refusesWrites$/, /\/(database-upkeep|own-registrars|lease-findings)\.ts$/],
  // One supplies the signal, and the other times the outage.
  [/workers\.cutOffSinceMs$/, /\/(worker-tracking|worker-view)\.ts$/],
  // One saves the signal, and the other names the later process.
  [/agent\.(isJoining|supersededBy)$/, /\/(newcomer|local-writes)\.ts$/],
];

const TABLE = "packages/base/src/replica-state.ts";

const QUESTION = /replica\??\.(may|is|staleSinceMs)\b|\bstaleMsOf\b/i;

export const replicaHasOneState: Rule = ({ path, isTest, text, report }) => {
  if (isTest || !PRODUCT.test(path) || OWNERS.test(path)) return undefined;
  const forbidden = SIGNALS.flatMap(([signal, readers]) => (readers?.test(path) === true ? [] : signal));
  const check = (owner: ESTree.Node | null | undefined, property: ESTree.Node): void => {
    const read = `${lastName(owner)}.${lastName(property)}`;
    if (forbidden.some((signal) => signal.test(read)))
      report(property, `Call replica.may with an action of ${TABLE}, instead of reading ${read}.`);
  };
  return {
    MemberExpression: ({ object, property }) => check(object, property),
    ObjectPattern({ properties, parent }) {
      const owner = parent.type === "Property" ? parent.key : parent.type === "VariableDeclarator" ? parent.init : null;
      for (const property of properties) if (property.type === "Property") check(owner, property.key);
    },
    LogicalExpression(node) {
      if (node.operator !== "??" && [node.left, node.right].every(({ range }) => QUESTION.test(text.slice(...range))))
        report(node, `Add an action to ${TABLE}, instead of combining two questions about the replica.`);
    },
  };
};

function lastName(node: ESTree.Node | null | undefined): string {
  if (node?.type === "CallExpression") return lastName(node.callee);
  if (node?.type === "ChainExpression") return lastName(node.expression);
  if (node?.type === "MemberExpression") return lastName(node.property);
  if (node?.type === "PrivateIdentifier") return `#${node.name}`;
  return node?.type === "Identifier" ? node.name : "";
}
