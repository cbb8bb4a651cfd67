/**
 * Finds a base that the deltas have skipped. Members learn of a base only after its upload, so a delta that is taken meanwhile is
 * newer and still follows the earlier base. So would all later deltas, even if the new base was taken to replace a damaged one.
 */
import { isDamage, type Level, type Manifest, type ObjectStore, partsOfId, readChain } from "@patina/checkpoint";

export class SkippedBase {
  readonly #objects: ObjectStore;
  /** By the level of the next delta, the last base that needs no more checks. A check reads a whole chain of manifests. */
  readonly #settled = new Map<Level, string>();

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /** True if `parent`, which a delta of this level would follow, builds neither on `base` nor on a later one. */
  async isSkipped(base: string, parent: Manifest, level: Level): Promise<boolean> {
    if (parent.level === "base" || this.#settled.get(level) === base) return false;
    if (parent.parent !== base && !(await this.#buildsOn(base, parent))) return true;
    this.settle(base, level);
    return false;
  }

  settle(base: string, level: Level): void {
    this.#settled.set(level, base);
  }

  async #buildsOn(base: string, { cluster, id }: Manifest): Promise<boolean> {
    try {
      const [first] = await readChain(this.#objects, cluster, id);
      return first !== undefined && first.takenAtMs >= (partsOfId(base)?.takenAtMs ?? 0);
    } catch (thrown) {
      if (isDamage(thrown)) return false;
      throw thrown;
    }
  }
}
