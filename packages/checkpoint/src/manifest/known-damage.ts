/**
 * Remembers which checkpoints a restore has found to be damaged, and works out which others that makes unusable.
 * `ChainSearch` keeps one instance for each search.
 *
 * A delta (incremental checkpoint) can only be restored on top of its parent, which its manifest names. Suppose that a
 * base (full checkpoint) is followed by the deltas A, B and C. If B is damaged, both B and C are excluded. C is the
 * tip (last checkpoint) of the excluded branch, and B is the cause of its loss.
 */
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";
import { readManifest } from "./catalog.ts";
import { damagedCheckpoint } from "./damage.ts";

/** A checkpoint that turned out to be damaged, either during a restore or when its manifest was read. */
export interface Damaged {
  readonly checkpoint: string;
  readonly reason: string;
}

export class KnownDamage {
  /** The damaged checkpoints in the order in which they were found. */
  readonly damaged: Damaged[] = [];
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  /** The parent of each checkpoint that was looked up. It is null for a base, and if the manifest was unreadable. */
  readonly #parents = new Map<string, string | null>();
  /** Checkpoints for which a manifest on the way back to the base could not be read. */
  readonly #brokenChains = new Set<string>();
  /** Checkpoints that are damaged, or were found to build on a damaged one. */
  readonly #excluded = new Set<string>();
  #firstError: AppError | undefined;

  constructor(objects: ObjectStore, cluster: string) {
    this.#objects = objects;
    this.#cluster = cluster;
  }

  get firstError(): AppError | undefined {
    return this.#firstError;
  }

  /** Records why the checkpoint `id` cannot be restored. Rethrows errors that are not about damage. */
  record(id: string, thrown: unknown): void {
    if (!isDamage(thrown)) throw thrown;
    // The error may name an ancestor as the place of the damage.
    const damagedId = damagedCheckpoint(thrown) ?? id;
    if (this.#isDamaged(damagedId)) return;
    this.damaged.push({ checkpoint: damagedId, reason: thrown.message });
    this.#excluded.add(damagedId);
    this.#firstError ??= thrown;
  }

  /** Like `record`, but always makes `id` itself unusable, whichever checkpoint the error names. */
  recordBrokenChain(id: string, thrown: unknown): void {
    this.record(id, thrown);
    this.#brokenChains.add(id);
  }

  /** Returns true if no known damage affects the checkpoint. Otherwise it records the checkpoint as excluded. */
  async checkUsableOrExclude(id: string): Promise<boolean> {
    if (this.damaged.length === 0) return true;
    const isUsable = !this.#brokenChains.has(id) && !(await this.#buildsOnDamage(id));
    if (!isUsable) this.#excluded.add(id);
    return isUsable;
  }

  /** Whether the checkpoint itself or one of its ancestors is damaged. */
  async #buildsOnDamage(id: string): Promise<boolean> {
    for (let current: string | null = id; current !== null; current = this.#parentOf(current)) {
      await this.cacheParentIds([current]);
      if (this.#isDamaged(current)) return true;
    }
    return false;
  }

  /** Reads and caches the parents of these checkpoints, and records any damage that it finds in their manifests. */
  async cacheParentIds(ids: readonly string[]): Promise<void> {
    const unread = ids.filter((id) => !this.#parents.has(id));
    await forEachConcurrent(unread, DEFAULT_LIMITS.concurrency, async (id) => {
      // If the read fails, this entry stays, so that the manifest is not read again.
      this.#parents.set(id, null);
      try {
        this.#parents.set(id, (await readManifest(this.#objects, this.#cluster, id)).parent);
      } catch (thrown) {
        // Pruning may delete an old checkpoint meanwhile. If a restore needs it, reading that chain reports the loss.
        if (thrown instanceof AppError && thrown.code === "checkpoint-unknown") return;
        this.record(id, thrown);
      }
    });
  }

  /** Returns the excluded checkpoints on which no other excluded checkpoint builds. */
  excludedTips(): string[] {
    const parents = new Set([...this.#excluded].map((id) => this.#parentOf(id)));
    return [...this.#excluded].filter((id) => !parents.has(id));
  }

  /** Returns the damaged checkpoints among these tips and their ancestors. If none is found, returns all damage. */
  causesOfLosing(tipIds: readonly string[]): Damaged[] {
    if (tipIds.length === 0) return [];
    const tipsAndAncestors = new Set<string>();
    for (const tipId of tipIds) {
      let current: string | null = tipId;
      while (current !== null && !tipsAndAncestors.has(current)) {
        tipsAndAncestors.add(current);
        current = this.#parentOf(current);
      }
    }
    const causes = this.damaged.filter(({ checkpoint }) => tipsAndAncestors.has(checkpoint));
    return causes.length > 0 ? causes : [...this.damaged];
  }

  #isDamaged(id: string): boolean {
    return this.damaged.some(({ checkpoint }) => checkpoint === id);
  }

  #parentOf(id: string): string | null {
    return this.#parents.get(id) ?? null;
  }
}
