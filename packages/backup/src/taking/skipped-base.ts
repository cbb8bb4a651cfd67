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
   * For each delta level, the last base that needs no further check. This saves reading a whole chain of manifests each
   * time.
   */
  readonly #settled = new Map<Level, string>();

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /**
   * Whether `parent`, the checkpoint on which the next delta would build, descends from neither `base` nor a later
   * base.
   */
  async isSkipped(base: string, parent: Manifest, level: Level): Promise<boolean> {
    if (parent.level === "base" || this.#settled.get(level) === base) return false;
    if (parent.parent !== base && !(await this.#buildsOn(base, parent))) return true;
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
