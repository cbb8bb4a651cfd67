/**
 * Which programs and data a test may need. `npm test` must pass with only Node and Debian's base system, so a test that uses another
 * program must be skipped without it. CI has all programs and would not notice.
 */
import ts from "typescript";
import { findInTree, type Rule } from "./source.ts";

/** Programs of Debian's base system. `ops/dev/bare-machine.slow.test.ts` has a PATH with only these and Node. */
export const BASE_PROGRAMS = ["bash", "env", "mount", "nice", "nsenter", "sh", "test", "umount", "unshare"] as const;

const STARTERS = new Set(["spawn", "spawnSync", "execFile", "execFileSync", "runCommand"]);

export const testsNeedTheirPrograms: Rule = (source) => {
  if (!source.isTest) return [];
  const known = new Set([...BASE_PROGRAMS, ...programsNeededIn(source.text)]);
  return findInTree(source, (node) => {
    if (!ts.isCallExpression(node) || !STARTERS.has(node.expression.getText(source.file))) return undefined;
    const [program] = node.arguments;
    if (program === undefined || !ts.isStringLiteral(program) || known.has(program.text)) return undefined;
    return `skip the test where ${program.text} is missing: needs("${program.text}") from @patina/base/testing`;
  });
};

/** These read Corrosion's recorded answers, and examples derived from Consul's source. Neither is ours to publish. */
const WITH_OUTSIDE_DATA = ["ops/e2e/src/testing/consul-replay.ts", "packages/features/src/corrosion/exchanges.test.ts"];

export const testsBringTheirData: Rule = (source) =>
  findInTree(source, (node) => {
    const isOutside = ts.isStringLiteral(node) && /\.\.\/shared\//.test(node.text);
    return isOutside && !WITH_OUTSIDE_DATA.includes(source.path) ? "generate this input: a clone lacks it" : undefined;
  });

/** The programs named in calls of `needs` and `needsRealNetwork`. */
export function programsNeededIn(text: string): string[] {
  const calls = [...text.matchAll(/\bneeds(?:RealNetwork)?\(([^()]*)\)/g)].map(([, names = ""]) => names);
  return calls.flatMap((names) => [...names.matchAll(/"([^"]+)"/g)].map(([, name = ""]) => name));
}
