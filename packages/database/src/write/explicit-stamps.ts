/**
 * A write normally gets its timestamp from the agent's clock, but may bring its own (`stamp`). For example, a region
 * publishes its apps to the global index with its own timestamps, so that a delayed update cannot undo a later one.
 * This file compares such a timestamp with the row's. Suppose that the row was last written or deleted at time 10:
 *
 *   stamp 9    the write is skipped
 *   stamp 10   the write is a repair: if its values differ, it is stored at 11, so that it wins everywhere
 *   stamp 12   the row takes the timestamp even if its values stay the same, so that delayed older writes lose
 *
 * Timestamps are compared by `epoch` first, and then by `hlc`, the time of a hybrid logical clock.
 */
import type { Hlc, RowWrite } from "@patina/base";

type RowStamp = { readonly epoch: number; readonly hlc: Hlc };

/** Whether the write is skipped, because the row has changed after its explicit timestamp or after `unlessAfter`. */
export function losesTo({ stamp, unlessAfter }: RowWrite, lastStamp: RowStamp): boolean {
  if (stamp !== undefined && isOlder(stamp, lastStamp)) return true;
  return unlessAfter !== undefined && lastStamp.hlc > unlessAfter;
}

export function isOlder(stamp: RowStamp, than: RowStamp): boolean {
  return stamp.epoch !== than.epoch ? stamp.epoch < than.epoch : stamp.hlc < than.hlc;
}

/** Whether the write has exactly the timestamp that the row has already. */
export function isRepair({ stamp }: RowWrite, lastStamp: RowStamp | undefined): boolean {
  if (stamp === undefined || lastStamp === undefined) return false;
  return stamp.epoch === lastStamp.epoch && stamp.hlc === lastStamp.hlc;
}
