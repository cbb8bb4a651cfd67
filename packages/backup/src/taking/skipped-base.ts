/**
 * Detects that deltas still build on an old base (full checkpoint) although a newer base exists.
 *
 * Suppose that a delta is taken while base B is uploading. Members learn of B only after the upload, so the delta
 * builds on the older base A. The delta is now the newest checkpoint, so the next delta builds on it, and so on. All
 * these deltas skip B, even if B was taken because A is damaged.
 */
import { isDamage, type Level, type Manifest, type ObjectStore, partsOfId, readChain } from "@patina/checkpoint";

export class SkippedBase {
  readonly #objects: ObjectStore;
  /**
   * The id of the last base that needs no further check, for each level of delta (such as hourly deltas). The id is
   * remembered because a check may read a whole chain of manifests.
   */
  readonly #settled = new Map<Level, string>();

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /** Whether a new delta on top of the checkpoint `tip` would skip `base`. False after `stopChecking` for that base. */
  async isSkipped(base: string, tip: Manifest, level: Level): Promise<boolean> {
    if (tip.level === "base" || this.#settled.get(level) === base) return false;
    // The chain need not be read if `tip` directly follows `base`.
    if (tip.parent !== base && !(await this.#buildsOn(base, tip))) return true;
    this.stopChecking(base, level);
    return false;
  }

  /** Called once this level's deltas build on `base`, or if they never can, because `base` is lost or too old. */
  stopChecking(base: string, level: Level): void {
    this.#settled.set(level, base);
  }

  /** Whether the checkpoint's chain starts with `base` or a later base. The result is false for a damaged chain. */
  async #buildsOn(base: string, { cluster, id }: Manifest): Promise<boolean> {
    try {
      const [chainBase] = await readChain(this.#objects, cluster, id);
      return chainBase !== undefined && chainBase.takenAtMs >= (partsOfId(base)?.takenAtMs ?? 0);
    } catch (thrown) {
      if (isDamage(thrown)) return false;
      throw thrown;
    }
  }
}
