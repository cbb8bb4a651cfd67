/** The record of acknowledged writes that `check.ts` judges a healed world by. */
import { type Change, holds, type Stamp } from "@patina/base";
import type { ExploredStore } from "./explored-store.ts";

export interface WrittenText {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly text: string | undefined;
  /** The text that the row had at its writer. */
  readonly replaced?: string | undefined;
}

/** A write that was reported as successful to its client. */
export interface AcknowledgedWrite extends WrittenText, Stamp {
  /** The texts of this row that its writer had received. */
  readonly saw: readonly (string | undefined)[];
  /** A fault destroyed every disk that had it. Nothing else excuses a loss. */
  readonly isLossAllowed: boolean;
  /** A member forgot a later deletion while it lacked this write and did not wait for its writer. */
  readonly isLate: boolean;
}

type Writes = readonly AcknowledgedWrite[];

export function acknowledge(
  before: Writes,
  database: ExploredStore,
  { hlc, origin, version }: Change,
  written: readonly WrittenText[],
): Writes {
  const held = before.filter((it) => holds(database.holdings().get(it.origin), it.version));
  const made = written.map(({ key, text, replaced }) => {
    const saw = [replaced, ...held.filter((it) => it.key === key).map((it) => it.text)];
    return { key, text, saw, epoch: 0, hlc, origin, version, isLossAllowed: false, isLate: false };
  });
  return [...before, ...made];
}

export function markLate(writes: Writes, database: ExploredStore): Writes {
  const { horizon } = database.deletions;
  const isLate = ({ hlc, origin, version }: AcknowledgedWrite): boolean =>
    hlc <= horizon && !holds(database.holdings().get(origin), version) && !database.members.copies().includes(origin);
  return horizon === 0n ? writes : writes.map((it) => (!it.isLate && isLate(it) ? { ...it, isLate: true } : it));
}
