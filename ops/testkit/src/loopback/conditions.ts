/** The cuts, delays and clocks of a fleet. The test writes them to a file, which every thread of the fleet's programs reads. */
import { readFileSync } from "node:fs";

/** The variables that give a program the file, and the address of its host. */
export const CONDITIONS_VARIABLE = "TESTKIT_CONDITIONS";
export const ADDRESS_VARIABLE = "TESTKIT_ADDRESS";
/** A program acts on a copy of the file that is at most this old. */
export const READ_EVERY_MS = 100;

/** By address, how late the others get what it sends, in ms. */
export type Delays = Readonly<Record<string, Readonly<Record<string, number>>>>;

export interface Conditions {
  /** By address, the addresses that it cannot send to. */
  readonly cuts: Readonly<Record<string, readonly string[]>>;
  readonly delays: Delays;
  /** By address, how far its wall clock is ahead of the fleet's, in ms. */
  readonly clocks: Readonly<Record<string, number>>;
  /** By address, the skipped time that both of its clocks have missed, in ms. */
  readonly pauses?: Readonly<Record<string, number>>;
  /** The real time at which `sinceBootMs` was 0. */
  readonly bootMs: number;
  /** libfaketime shows the skips to TLS, so the system's wall clock has them already. */
  readonly isWallFaked?: boolean;
  /** At the real time `atMs`, all clocks jump by `byMs`. */
  readonly skips: readonly { readonly atMs: number; readonly byMs: number }[];
}

/** A clock that all processes share, and that no fault changes. */
export function sinceBootMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1000 + nanoseconds / 1e6;
}

/** How far the fleet's clocks are ahead at this real time. */
export function aheadMs({ skips }: Conditions, realMs: number): number {
  return skips.reduce((sum, { atMs, byMs }) => (atMs <= realMs ? sum + byMs : sum), 0);
}

/** Sets the round trip between these addresses and those, half of it in each direction. */
export function withDelay(
  before: Delays,
  these: readonly string[],
  those: readonly string[],
  roundTripMs: number,
): Delays {
  const delays = { ...before };
  const to = (ips: readonly string[]): Record<string, number> =>
    Object.fromEntries(ips.map((ip) => [ip, roundTripMs / 2]));
  for (const ip of these) delays[ip] = { ...delays[ip], ...to(those) };
  for (const ip of those) delays[ip] = { ...delays[ip], ...to(these) };
  return delays;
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
