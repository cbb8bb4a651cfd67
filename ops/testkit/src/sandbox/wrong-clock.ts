/** A wrong wall clock for one process, by libfaketime. The monotonic clock stays right, and so do timers. */
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const LIBRARY = "libfaketimeMT.so.1";

export function isFakeTimeInstalled(): boolean {
  return (
    existsSync("/usr/lib") && readdirSync("/usr/lib").some((lib) => existsSync(`/usr/lib/${lib}/faketime/${LIBRARY}`))
  );
}

export class WrongClock {
  /** Environment variables for the process. */
  readonly env: Readonly<Record<string, string>>;
  readonly #file: string;

  /** Keeps the offset in a file of this directory. The clock is right until `set` is called. */
  constructor(dir: string) {
    this.#file = join(dir, "clock");
    this.set("+0");
    this.env = {
      LD_PRELOAD: `/usr/$LIB/faketime/${LIBRARY}`,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_CACHE_DURATION: "1", // Seconds until a new offset takes effect.
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      NO_FAKE_STAT: "1",
    };
  }

  /** Sets the offset, in the notation of libfaketime: `+1h`, `-90s`. */
  set(offset: string): void {
    writeFileSync(this.#file, `${offset}\n`);
  }
}
