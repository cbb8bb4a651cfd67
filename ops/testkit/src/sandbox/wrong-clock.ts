/** A wrong wall clock for one process, by libfaketime. The monotonic clock stays right, and so do timers. */
import { existsSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../until.ts";

const LIBRARY = "libfaketimeMT.so.1";
/** The library reads the offset again once more whole seconds than this have passed. */
const CACHE_SECONDS = 1;

export function isFakeTimeInstalled(): boolean {
  return (
    existsSync("/usr/lib") && readdirSync("/usr/lib").some((lib) => existsSync(`/usr/lib/${lib}/faketime/${LIBRARY}`))
  );
}

export class WrongClock {
  /** Environment variables for the process. */
  readonly env: Readonly<Record<string, string>>;
  readonly #file: string;
  #aheadMs = 0;

  /** Keeps the offset in a file of this directory. The clock is right until `set` is called. */
  constructor(dir: string) {
    this.#file = join(dir, "clock");
    this.set(0);
    this.env = {
      LD_PRELOAD: `/usr/$LIB/faketime/${LIBRARY}`,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_CACHE_DURATION: String(CACHE_SECONDS),
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_FORCE_MONOTONIC_FIX: "0", // With it, a thread that waits for a time takes a whole core.
      NO_FAKE_STAT: "1",
    };
  }

  /** The time that it shows, in Unix ms. */
  readonly nowMs = (): number => Date.now() + this.#aheadMs;

  set(aheadMs: number): void {
    this.#aheadMs = aheadMs;
    writeFileSync(`${this.#file}.new`, `${aheadMs < 0 ? "" : "+"}${aheadMs / 1000}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }

  /** Waits until running processes have the last offset. */
  async untilSeen(): Promise<void> {
    const seenMs = (Math.floor(Date.now() / 1000) + CACHE_SECONDS + 1) * 1000;
    await until("the clock has changed", () => Date.now() > seenMs);
  }
}
