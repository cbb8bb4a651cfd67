/**
 * Lets each pruning run delete at most a quarter of the bases (full checkpoints), or one if there are fewer than four.
 * The oldest go first, and the rest are left to later daily runs. If many bases expire at once, the cause may be a
 * faulty clock, policy or test restore, and the limit gives an operator time to notice. If the cause is harmless, such
 * as several days without pruning, the limit only delays the deletion.
 */
import { partsOfId } from "../manifest/keys.ts";
import type { StoredCheckpoint, Retention } from "./retention.ts";

const BASES_SHARE_MAX = 0.25;

/**
 * Moves the bases that exceed the limit from the list to delete (`go`) to `keep`. `alreadyMarked` has the checkpoints
 * that an earlier run has scheduled for deletion. They are still deleted, and do not count towards the limit.
 */
export function limitDeletedBases(
  retention: Retention,
  stored: readonly StoredCheckpoint[],
  alreadyMarked: ReadonlySet<string>,
): Retention {
  const baseCount = stored.filter(({ level }) => level === "base").length;
  const basesMax = Math.max(1, Math.floor(baseCount * BASES_SHARE_MAX));
  const newlyExpiredBases = retention.go
    .map(({ id }) => id)
    .filter((id) => partsOfId(id)?.level === "base" && !alreadyMarked.has(id));
  // The list is newest first. If 5 of 12 bases expire, the oldest 3 are deleted, and the first 2 are postponed.
  const excessCount = Math.max(0, newlyExpiredBases.length - basesMax);
  const postponed = new Set(newlyExpiredBases.slice(0, excessCount));
  const why = `deletion postponed: one run deletes at most ${basesMax} of ${baseCount} bases`;
  const postponedVerdicts = [...postponed].map((id) => ({ id, why }));
  return {
    ...retention,
    keep: [...retention.keep, ...postponedVerdicts],
    go: retention.go.filter(({ id }) => !postponed.has(id)),
  };
}
