/** The types of `rotation.mjs`, which Node runs without a build. */
export const TURNS: number;

export function turnAt(unixSeconds: number): number;

export function turnOf(name: string): number;

export function singleFaultsOf(turn: number): { name: string; command: [program: string, ...args: string[]] };

type Outcome = "passed" | "failed" | "unreached";

export function runWithin<Proof>(
  proofs: readonly Proof[],
  secondsLeft: () => number,
  run: (proof: Proof, seconds: number) => Outcome,
): Record<Outcome, Proof[]>;
