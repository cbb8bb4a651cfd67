/**
 * A hybrid logical clock (HLC), which provides the timestamps that decide between conflicting writes. A timestamp packs
 * 48 bits of Unix milliseconds and a 16-bit counter into one integer. Comparing two such integers gives an order that
 * follows both wall time and causality.
 *
 * See Kulkarni, Demirbas et al., "Logical Physical Clocks and Consistent Snapshots in Globally Distributed Databases",
 * 2014.
 */
import { assert } from "./assert.ts";

/** `ms << 16 | counter`. Fits SQLite's signed 64-bit integer until the year 6429. */
export type Hlc = bigint;

const COUNTER_BITS = 16n;

export function hlcFromMs(wallMs: number): Hlc {
  assert(Number.isFinite(wallMs) && wallMs >= 0, "wall time is a non-negative number");
  return BigInt(Math.floor(wallMs)) << COUNTER_BITS;
}

/** The Unix milliseconds of a timestamp. */
export function hlcToMs(hlc: Hlc): number {
  return Number(hlc >> COUNTER_BITS);
}

/**
 * The clock of one process, which only ever moves forward. If the wall clock steps back or freezes, or the counter
 * overflows, timestamps become less accurate but stay in order. The caller must persist `high` together with the
 * timestamped data, and pass it to the constructor after a restart.
 */
export class HlcClock {
  #high: Hlc;

  constructor(high: Hlc = 0n) {
    this.#high = high;
  }

  /** The latest timestamp issued or observed. */
  get high(): Hlc {
    return this.#high;
  }

  /** Returns a timestamp later than all issued or observed ones. */
  tick(wallMs: number): Hlc {
    const wall = hlcFromMs(wallMs);
    this.#high = wall > this.#high ? wall : this.#high + 1n;
    return this.#high;
  }

  /** Makes later timestamps greater than `remote`. The caller has checked that `remote` is not too far ahead. */
  observe(remote: Hlc): void {
    if (remote > this.#high) this.#high = remote;
  }
}
