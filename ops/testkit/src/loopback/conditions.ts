/** The cuts, delays and skipped times of a fleet. The test writes them to a file, which every thread of the fleet's programs reads. */
import { readFileSync } from "node:fs";

/** The variables that give a program the file, and the address of its host. */
export const CONDITIONS_VARIABLE = "TESTKIT_CONDITIONS";
export const ADDRESS_VARIABLE = "TESTKIT_ADDRESS";
/** A program acts on a copy of the file that is at most this old. */
export const READ_EVERY_MS = 100;

export interface Conditions {
  /** By address, the addresses that it cannot send to. */
  readonly cuts: Readonly<Record<string, readonly string[]>>;
  /** By address, how late the others get what it sends, in ms. */
  readonly delays: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** At the real time `atMs`, all clocks jump by `byMs`. */
  readonly skips: readonly { readonly atMs: number; readonly byMs: number }[];
}

/** How far the fleet's clocks are ahead at this real time. */
export function aheadMs({ skips }: Conditions, realMs: number): number {
  return skips.reduce((sum, { atMs, byMs }) => (atMs <= realMs ? sum + byMs : sum), 0);
}

/** Reads on demand: a timer would leave a program that was frozen or busy with an old copy. */
export function followConditions(file: string): () => Conditions {
  const realNow = performance.now.bind(performance);
  const read = (): Conditions => JSON.parse(readFileSync(file, "utf8")) as Conditions;
  let [readMs, conditions] = [realNow(), read()];
  return () => {
    if (realNow() - readMs >= READ_EVERY_MS) [readMs, conditions] = [realNow(), read()];
    return conditions;
  };
}
