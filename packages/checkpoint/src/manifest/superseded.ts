/**
 * Decides whether a restore can skip a damaged checkpoint without counting that as data loss. This matters because a
 * starting agent never accepts data loss on its own, and would wait for an operator. A checkpoint is superseded if a
 * restorable one has the same writes, or builds on a later base (full checkpoint).
 */
import { hasAllWritesOf } from "./version-vectors.js";
import type { Manifest } from "./manifest.js";

type State = Pick<Manifest, "takenAtMs" | "holdings" | "digest">;

/**
 * `leftOut` is the damaged checkpoint, of which only the date is known if its manifest is unreadable. Each chain in
 * `restored` is a base followed by its deltas.
 *
 * A later base supersedes the checkpoint even if it lacks some of its writes. The region has continued without those
 * writes, and no restore could bring them back.
 */
export function isSuperseded(
  leftOut: State | Pick<State, "takenAtMs">,
  restored: readonly (readonly State[])[],
): boolean {
  return restored.some((chain) => {
    const base = chain[0];
    const tip = chain.at(-1);
    if (base === undefined || tip === undefined) return false;
    // The writes of an unreadable manifest are unknown, so any later checkpoint supersedes it.
    if (!("holdings" in leftOut)) return tip.takenAtMs > leftOut.takenAtMs;
    if (base.takenAtMs > leftOut.takenAtMs) return true;
    // Equal digests mean identical rows. `hasAllWritesOf` checks whether the tip has every write of the damaged checkpoint.
    return tip.digest === leftOut.digest || hasAllWritesOf(tip, leftOut);
  });
}
