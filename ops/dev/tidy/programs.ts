/**
 * Which programs and data a test may need. `npm test` must pass with only Node and Debian's base system, so a test that uses another
 * program must be skipped without it. CI has all programs and would not notice.
 */
import { type Rule, stringIn } from "./source.ts";

/** Programs of Debian's base system. `ops/dev/bare-machine.slow.test.ts` has a PATH with only these and Node. */
export const BASE_PROGRAMS = ["bash", "env", "mount", "nice", "nsenter", "sh", "test", "umount", "unshare"] as const;

const STARTERS = new Set(["spawn", "spawnSync", "execFile", "execFileSync", "runCommand"]);

export const testsNeedTheirPrograms: Rule = ({ isTest, text, report }) => {
  if (!isTest) return undefined;
  const known = new Set([...BASE_PROGRAMS, ...programsNeededIn(text)]);
  return {
    CallExpression(node) {
      const program = stringIn(node.arguments[0]);
      if (program === undefined || known.has(program) || !STARTERS.has(text.slice(...node.callee.range))) return;
      report(node, `Skip the test where ${program} is missing, with needs("${program}") from @patina/base/testing.`);
    },
  };
};

/** These read Corrosion's recorded answers, and examples derived from Consul's source. Neither is ours to publish. */
const WITH_OUTSIDE_DATA = ["ops/e2e/src/testing/consul-replay.ts", "packages/features/src/corrosion/exchanges.test.ts"];

export const testsBringTheirData: Rule = ({ path, report }) => {
  if (WITH_OUTSIDE_DATA.includes(path)) return undefined;
  return {
    Literal(node) {
      if (/\.\.\/shared\//.test(stringIn(node) ?? "")) report(node, "Generate this input, because a clone lacks it.");
    },
  };
};

/** The programs named in calls of `needs` and `needsRealNetwork`. */
export function programsNeededIn(text: string): string[] {
  const calls = [...text.matchAll(/\bneeds(?:RealNetwork)?\(([^()]*)\)/g)].map(([, names = ""]) => names);
  return calls.flatMap((names) => [...names.matchAll(/"([^"]+)"/g)].map(([, name = ""]) => name));
}
