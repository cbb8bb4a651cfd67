/** Decides whether a restore loses anything by leaving out a checkpoint that cannot be read. */
import { includes } from "./branches.js";
import type { Manifest } from "./manifest.js";

type State = Pick<Manifest, "takenAtMs" | "holdings" | "digest">;

/**
 * `leftOut` has only its date if its manifest is unreadable. `restored` has the chains that are restored, each from its base on.
 *
 * A later base supersedes even versions that it lacks: the region has gone on without them, and no restore could bring them back.
 */
export function isSuperseded(
  leftOut: State | Pick<State, "takenAtMs">,
  restored: readonly (readonly State[])[],
): boolean {
  return restored.some((chain) => {
    const [base, tip] = [chain[0], chain.at(-1)];
    if (base === undefined || tip === undefined) return false;
    if (!("holdings" in leftOut)) return tip.takenAtMs > leftOut.takenAtMs;
    return base.takenAtMs > leftOut.takenAtMs || tip.digest === leftOut.digest || includes(tip, leftOut);
  });
}
