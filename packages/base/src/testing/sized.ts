/** What the proof tier changes about a test: its size, its seeds, and the part that runs. */

/** `full` in the proof tier, and otherwise `quick`. The test file needs `.sized` in its name to be part of that tier. */
export function sized<T>(quick: T, full: T): T {
  return process.env["PATINA_TIERS"]?.includes("proof") === true ? full : quick;
}

/** Consecutive seeds from the one that `npm run proof` has drawn and printed. Other runs are repeatable, and get none. */
export function newSeeds(count: number): number[] {
  const first = process.env["PATINA_TEST_SEED"];
  return first === undefined ? [] : Array.from({ length: count }, (_, n) => Number(first) + n);
}

/** The items that belong to this run of a proof which `LONG_PROOFS` divides into parts. Other runs get all of them. */
export function thisPartOf<T>(items: readonly T[]): T[] {
  const [part = 1, parts = 1] = (process.env["PATINA_TEST_PART"] ?? "1/1").split("/").map(Number);
  return items.filter((_, n) => n % parts === part - 1);
}
