/**
 * Defines a row's timestamp, which decides between conflicting writes. The state with the greater timestamp wins on
 * every replica, regardless of its values. A timestamp includes the database that wrote the row (`origin`) and the
 * transaction's number there (`version`), so two different states never tie. Merging takes the maximum, which makes
 * each table a state-based CRDT.
 */
import type { Hlc } from "./hlc.ts";
import type { OriginId } from "./ids.ts";

export interface Stamp {
  /**
   * How many times the row has changed its owner or, for a row of the global index, the region's generation. It is
   * compared first, so it takes precedence over any clock.
   */
  readonly epoch: number;
  /** The time of the write, by the writer's hybrid logical clock. */
  readonly hlc: Hlc;
  readonly origin: OriginId;
  /** The origin's commit counter: 1, 2, 3… Each local transaction is one version. */
  readonly version: number;
}

/** Negative if `a` loses to `b`, positive if it wins, 0 only for the same state. */
export function compareStamps(a: Stamp, b: Stamp): number {
  if (a.epoch !== b.epoch) return a.epoch - b.epoch;
  if (a.hlc !== b.hlc) return a.hlc < b.hlc ? -1 : 1;
  if (a.origin !== b.origin) return a.origin < b.origin ? -1 : 1;
  return a.version - b.version;
}
