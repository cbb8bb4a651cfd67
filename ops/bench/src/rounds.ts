/**
 * Measures contenders in turns, since the machine is shared and noisy. Every round runs all of them in a random order, and the
 * result is the median over the rounds. Other load on the machine then affects all contenders, or only one round.
 */
import { assert, type Rng } from "@patina/base";

/** One turn of a contender: does its work and returns the result. */
export type Turn<Result> = (round: number) => Result | Promise<Result>;

export interface RoundOptions {
  /** The number of counted rounds. One more is run first as a warm-up. */
  readonly rounds: number;
  readonly rng: Rng;
  /** Runs before each round, and is not measured. */
  readonly prepare?: (round: number) => void | Promise<void>;
  /** Runs after each round, and is not measured. */
  readonly settle?: (round: number) => void | Promise<void>;
}

/** Returns the results of each contender by round, so that equal indexes belong to the same round. */
export async function interleave<Name extends string, Result>(
  contenders: Readonly<Record<Name, Turn<Result>>>,
  { rounds, rng, prepare, settle }: RoundOptions,
): Promise<Record<Name, Result[]>> {
  assert(rounds >= 1, "at least one round is measured");
  const entries = Object.entries(contenders) as [Name, Turn<Result>][];
  const results = Object.fromEntries(entries.map(([name]) => [name, [] as Result[]])) as Record<Name, Result[]>;
  for (let round = 0; round <= rounds; round++) {
    await prepare?.(round);
    for (const [name, turn] of rng.shuffle(entries)) {
      const result = await turn(round);
      if (round > 0) results[name].push(result);
    }
    await settle?.(round);
  }
  return results;
}

export function median(values: readonly number[]): number {
  assert(values.length > 0, "a median of nothing");
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/** The smallest measured value that at least the share `p` of all values does not exceed. */
export function percentile(values: readonly number[], p: number): number {
  assert(values.length > 0 && p >= 0 && p <= 1, "a percentile needs values and a share from 0 to 1");
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(p * sorted.length) - 1)] ?? Number.NaN;
}

/** The median of `ours / theirs`, each from the same round. */
export function medianRatio(ours: readonly number[], theirs: readonly number[]): number {
  assert(ours.length === theirs.length, "rounds are compared one by one");
  return median(ours.map((value, round) => value / (theirs[round] ?? Number.NaN)));
}

export async function secondsOf(work: () => unknown): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}
