/** The types of `rotation.mjs`, which Node runs without a build. */
export const TURNS: number;

export function turnAt(unixSeconds: number): number;

export function turnOf(name: string): number;

export function runWhile<Proof>(
  proofs: readonly Proof[],
  mayStart: () => boolean,
  passes: (proof: Proof) => boolean,
): Record<"passed" | "failed" | "unreached", Proof[]>;
