/** Product code asks `replica.may` whether it can trust its data, so that no caller invents a formula of its own. */
import ts from "typescript";
import { findInTree, type Rule } from "./source.ts";

const PRODUCT = /^(packages|regional|global)\//;
/** These measure the signals, or turn them into the state. */
const OWNERS = /^packages\/(replication|database)\/|^packages\/base\/src\/replica-state\.ts$|\/proof\//;

/** Each raw signal, as `owner.property`, with the files that need it for something other than trusting the replica. */
const SIGNALS: readonly (readonly [signal: RegExp, readers?: RegExp])[] = [
  [/\.hasSynced$|freshness\.(isStuck|isUneven)$|database\.isComplete$/],
  // They compare the two sides of an event, or emit it.
  [/freshness\.staleSinceMs$/, /\/(telemetry\/src\/log|worker-view|restore-turns)\.ts$/],
  // They skip a write that would fail, or explain why it did.
  [/\.refusesWrites$/, /\/(database-upkeep|own-registrars|lease-findings)\.ts$/],
  // One supplies the signal, and the other times the outage.
  [/workers\.cutOffSinceMs$/, /\/(worker-tracking|worker-view)\.ts$/],
  // One saves the signal, and the other names the later process.
  [/agent\.(isJoining|supersededBy)$/, /\/(newcomer|local-writes)\.ts$/],
];

const TABLE = "packages/base/src/replica-state.ts";

export const replicaHasOneState: Rule = (source) => {
  if (source.isTest || !PRODUCT.test(source.path) || OWNERS.test(source.path)) return [];
  const forbidden = SIGNALS.flatMap(([signal, readers]) => (readers?.test(source.path) === true ? [] : signal));
  return findInTree(source, (node) => {
    if (isLogical(node) && asksReplica(node.left) && asksReplica(node.right))
      return `add an action to ${TABLE}, instead of combining two questions about the replica`;
    const read = propertyReadBy(node);
    if (read === undefined || !forbidden.some((signal) => signal.test(read))) return undefined;
    return `call replica.may with an action of ${TABLE}, instead of reading ${read}`;
  });
};

/** Returns `owner.property` for both `a.owner.property` and `const { property } = a.owner`. */
function propertyReadBy(node: ts.Node): string | undefined {
  if (ts.isPropertyAccessExpression(node)) return `${lastName(node.expression)}.${node.name.text}`;
  if (!ts.isBindingElement(node) || !ts.isObjectBindingPattern(node.parent)) return undefined;
  const holder = node.parent.parent;
  const owner = ts.isBindingElement(holder) ? holder.propertyName : holder.initializer;
  return `${lastName(owner)}.${lastName(node.propertyName ?? node.name)}`;
}

function lastName(node: ts.Node | undefined): string {
  if (node === undefined) return "";
  if (ts.isCallExpression(node)) return lastName(node.expression);
  if (ts.isPropertyAccessExpression(node)) return node.name.text;
  return ts.isIdentifier(node) ? node.text : "";
}

function isLogical(node: ts.Node): node is ts.BinaryExpression {
  if (!ts.isBinaryExpression(node)) return false;
  const { kind } = node.operatorToken;
  return kind === ts.SyntaxKind.AmpersandAmpersandToken || kind === ts.SyntaxKind.BarBarToken;
}

function asksReplica(node: ts.Node): boolean {
  if (/replica\.(may|is|staleSinceMs)$/i.test(propertyReadBy(node) ?? "")) return true;
  return lastName(node) === "staleMsOf" || ts.forEachChild(node, asksReplica) === true;
}
