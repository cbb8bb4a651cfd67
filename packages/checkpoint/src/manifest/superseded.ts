/**
 * Decides whether a restore can skip a damaged checkpoint without counting that as data loss. This matters because a
 * starting agent never accepts data loss on its own, and would wait for an operator. A checkpoint is superseded if a
 * restorable one has its writes, or builds on a later base (full checkpoint). If even its manifest is unreadable, its
 * writes are unknown, and any later restorable checkpoint supersedes it.
 */
import { hasAllWritesOf } from "./version-vectors.ts";
import type { Manifest } from "./manifest.ts";

type State = Pick<Manifest, "takenAtMs" | "holdings" | "digest">;

/**
 * If the manifest is unreadable, `damaged` has only a date, and lacks `holdings` (the list of its writes). Each chain
 * in `restored` is a base followed by its deltas.
 *
 * A later base supersedes the checkpoint even if it lacks some of its writes. The region has continued without those
 * writes, and no restore could bring them back.
 */
export function isSuperseded(
  damaged: State | Pick<State, "takenAtMs">,
  restored: readonly (readonly State[])[],
): boolean {
  return restored.some((chain) => {
    const base = chain[0];
    const tip = chain.at(-1);
    if (base === undefined || tip === undefined) return false;
    if (!("holdings" in damaged)) return tip.takenAtMs > damaged.takenAtMs;
    if (base.takenAtMs > damaged.takenAtMs) return true;
    // Equal digests mean identical rows.
    return tip.digest === damaged.digest || hasAllWritesOf(tip, damaged);
  });
}
