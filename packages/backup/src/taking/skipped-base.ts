/**
 * Detects that deltas are still building on an old base (full checkpoint) although a newer base exists. Members learn
 * of a base only after its upload, so a delta that is taken during the upload has a later date, but builds on the old
 * base. Each delta builds on the newest checkpoint, so all later deltas would skip the new base too, even if it was
 * taken to replace a damaged one.
 */
import { isDamage, type Level, type Manifest, type ObjectStore, partsOfId, readChain } from "@patina/checkpoint";

export class SkippedBase {
  readonly #objects: ObjectStore;
  /**
   * Deltas are taken at several intervals, called levels. For each level, this is the last base that needs no further
   * check, which saves reading a whole chain of manifests each time.
   */
  readonly #settled = new Map<Level, string>();

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /**
   * The next delta is about to build on the checkpoint `tip`. Returns true if that would skip `base`, because the chain
   * that leads to `tip` starts with an older base.
   */
  async isSkipped(base: string, tip: Manifest, level: Level): Promise<boolean> {
    if (tip.level === "base" || this.#settled.get(level) === base) return false;
    // The chain need not be read if `tip` directly follows `base`.
    if (tip.parent !== base && !(await this.#buildsOn(base, tip))) return true;
    this.settle(base, level);
    return false;
  }

  /** Stops checking this base for deltas of this level. */
  settle(base: string, level: Level): void {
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
