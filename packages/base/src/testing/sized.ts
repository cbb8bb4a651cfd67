/** Searches that have two sizes. */

/**
 * `quick` under `npm test`, and `full` under `npm run proof` and `npm run mutants`. `npm run proof` finds the test
 * files that call this function, so call it in the test file itself.
 */
export function sized<T>(quick: T, full: T): T {
  return ["quick", "named", "fleets", "release"].includes(process.env["PATINA_SUITE"] ?? "") ? quick : full;
}
