/** The types of `rotation.mjs`, which Node runs without a build. */
export function inTurn<Proof>(proofs: readonly Proof[], commit: string): Proof[];

export function runWhile<Proof>(
  proofs: readonly Proof[],
  mayStart: () => boolean,
  passes: (proof: Proof) => boolean,
): Record<"passed" | "failed" | "unreached", Proof[]>;
