/** What the proof tier consists of, and in which order it runs. */
import type { PlantedBug } from "./planted-bug.ts";
import type { Result, Results } from "./results.ts";
import { runsIn, type Tier, tierOf } from "./tiers.ts";

/** One run of a test file. */
export interface Entry {
  readonly name: string;
  readonly file: string;
  readonly env: Readonly<Record<string, string>>;
  /** A run that takes longer hangs. */
  readonly secondsMax: number;
  readonly bug?: PlantedBug;
}

/** A test's own timeout cannot end an endless loop. A proof's limit leaves time for its first downloads and builds. */
const MINUTES_MAX: Readonly<Record<Tier, number>> = { quick: 10, slow: 20, proof: 75 };
/**
 * Proofs that are known to need at least so many `minutes`, or that run in `parts` so that an interruption loses little.
 * `thisPartOf` selects the part.
 */
export const LONG_PROOFS: Readonly<Record<string, { readonly minutes?: number; readonly parts?: number }>> = {
  "ops/e2e/src/clients/container-life.network.proof.test.ts": { parts: 6 },
  "ops/e2e/src/scale/an-hour.proof.test.ts": { minutes: 60 },
  "ops/e2e/src/scale/large-region.proof.test.ts": { parts: 2, minutes: 10 },
  "ops/scenarios/src/rollback/rollback.proof.test.ts": { parts: 10 },
  "ops/e2e/src/setup/first-steps.proof.test.ts": { parts: 2 },
  "ops/e2e/src/setup/fleet-upgrade.proof.test.ts": { parts: 2, minutes: 10 },
  "ops/scenarios/src/single-faults/first-steps.proof.test.ts": { parts: 2 },
  "ops/scenarios/src/single-faults/table.proof.test.ts": { parts: 4 },
  "ops/scenarios/src/year/whole-year.proof.test.ts": { parts: 3, minutes: 10 },
  "ops/sim/src/explore/checkpoints/whole-scopes.cpu.proof.test.ts": { parts: 6 },
  "ops/sim/src/run/new-seeds.proof.test.ts": { parts: 4 },
};
/** Durations vary, and an interrupted run has only measured a lower bound. */
const DURATION_MARGIN = 1.2;

export function entriesOf(testFiles: readonly string[], bugs: readonly PlantedBug[]): Entry[] {
  const proofs = testFiles
    .filter((file) => runsIn(file, "proof"))
    .flatMap((file) => {
      const { parts } = LONG_PROOFS[file] ?? {};
      if (parts === undefined) return entry(file, file);
      const names = Array.from({ length: parts }, (_, n) => `${n + 1}/${parts}`);
      return names.map((part) => entry(`${file} ${part}`, file, { PATINA_TEST_PART: part }));
    });
  return [...proofs, ...bugs.map((bug) => ({ ...entry(`bug: ${bug.name}`, bug.test, bug.env), bug }))];
}

/** The run of a bug's test without the bug. If that fails, the test would seem to catch everything. */
export function baselineOf({ test }: PlantedBug): Entry {
  return entry(`baseline: ${test}`, test);
}

function entry(name: string, file: string, env: Entry["env"] = {}): Entry {
  return { name, file, env, secondsMax: leastSecondsOf(file) + 60 * MINUTES_MAX[tierOf(file)] };
}

function leastSecondsOf(file: string): number {
  return 60 * (LONG_PROOFS[file]?.minutes ?? 0);
}

/**
 * Selects the proofs with any of the words in their name, or else the bugs with one in their name or test. Without words,
 * it selects the whole tier, or all bugs.
 */
export function select(entries: readonly Entry[], words: readonly string[], wantsBugs: boolean): Entry[] {
  const ofKind = entries.filter(({ bug }) => (bug !== undefined) === wantsBugs);
  if (words.length === 0) return wantsBugs ? ofKind : [...entries];
  const has = ({ name, file }: Entry, word: string): boolean => name.includes(word) || file.includes(word);
  const unknown = words.find((word) => !ofKind.some((it) => has(it, word)));
  if (unknown === undefined) return ofKind.filter((it) => words.some((word) => has(it, word)));
  throw new Error(
    wantsBugs
      ? `no planted bug has "${unknown}" in its name or test`
      : `no proof has "${unknown}" in its name. Use --bugs for planted bugs, and \`npm test -- PATH\` for other tiers.`,
  );
}

export function hasPassed(result: Result | undefined, commits: ReadonlySet<string>, libraries: string): boolean {
  return result?.outcome === "passed" && commits.has(result.commit) && result.libraries === libraries;
}

/** An interrupted entry comes first, then those that have never run, and then the others by the age of their result. */
export function oldestFirst(entries: readonly Entry[], results: Results): Entry[] {
  const rank = ({ name }: Entry): number => {
    const result = results.get(name);
    if (result === undefined) return 0;
    return result.outcome === "interrupted" ? -1 : Date.parse(result.at);
  };
  return entries.toSorted((a, b) => rank(a) - rank(b));
}

/** An entry that is longer than the budget must not use up every run, and so keep the others from their turn. */
export function fitsInto(secondsLeft: number, steps: readonly Entry[], results: Results): boolean {
  const seconds = steps.reduce(
    (sum, { name, file }) => sum + Math.max(leastSecondsOf(file), results.get(name)?.seconds ?? 0),
    0,
  );
  return seconds * DURATION_MARGIN < secondsLeft;
}
