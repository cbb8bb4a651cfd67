/** The order in which one run of CI takes the long proofs, and where it stops. */

/** Each commit begins at another proof, so every proof is among the first for some commits. */
export function inTurn(proofs, commit) {
  const first = Number.parseInt(commit.slice(0, 8), 16) % proofs.length;
  return [...proofs.slice(first), ...proofs.slice(0, first)];
}

/** Runs one proof after the other, also after a failure, for as long as `mayStart` allows. */
export function runWhile(proofs, mayStart, passes) {
  const outcome = { passed: [], failed: [], unreached: [] };
  for (const proof of proofs) {
    if (!mayStart()) outcome.unreached.push(proof);
    else if (passes(proof)) outcome.passed.push(proof);
    else outcome.failed.push(proof);
  }
  return outcome;
}
