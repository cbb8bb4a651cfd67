/**
 * Searches for the most complete checkpoints that can be restored when some may be damaged. A chain is a base (a full
 * checkpoint) and the deltas that follow it.
 *
 * Only an actual restore shows whether a chain is intact, so the search works with its caller in a loop. The caller
 * gets chains from `next`, tries to restore them, and reports any damage to `reject`. The following call of `next`
 * leaves out the damaged checkpoint, and every checkpoint that builds on it.
 */
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import { DEFAULT_LIMITS } from "../limits.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "../store-failure.js";
import { type CatalogEntry, COMPARED_MAX, findTips, tryReadManifest } from "./branches.js";
import { newestByDate, readChain, readManifest } from "./catalog.js";
import { damagedCheckpoint, damageError, missing } from "./damage.js";
import { initialCheckpointOf } from "./generation.js";
import { checkpointOfKey, manifestKey, INITIAL_CHECKPOINT_GENERATION, partsOfId, proofPrefix } from "./keys.js";
import type { Manifest } from "./manifest.js";
import { textAt } from "./spare.js";
import { isSuperseded } from "./superseded.js";

/** A checkpoint that turned out to be damaged, either during a restore or when its manifest was read. */
export interface Damaged {
  readonly checkpoint: string;
  readonly reason: string;
}

/** The manifests to restore in order: a base, and the deltas after it. */
export type Chain = readonly Manifest[];

/**
 * One chain for each branch, the most complete first. There are several only if checkpoints have diverged, as in a
 * network partition.
 */
export type Branches = readonly [Chain, ...Chain[]];

/**
 * The most restore attempts. Each reads whole checkpoints, so a store that damages everything could otherwise take
 * hours.
 */
const TRIES_MAX = 10;
/** How many manifests are read in one batch while looking for a checkpoint that does not build on a damaged one. */
const READ_AHEAD = 64;
/** How many of the newest proofs (records of successful test restores) `findVanished` examines. */
const PROOFS_MAX = 3;

export class ChainSearch {
  /** The damaged checkpoints in the order in which they were found, so the newest comes first. */
  readonly damaged: Damaged[] = [];
  /** The last checkpoint of each lost branch, if its manifest is readable. Each call of `lossesOf` sets this field. */
  lostTips: Manifest[] = [];
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  readonly #candidates: readonly CatalogEntry[] | string;
  /** The parent of each manifest that was read; null for a base. */
  readonly #parents = new Map<string, string | null>();
  /** Checkpoints whose chain of manifests could not be read. */
  readonly #unreadable = new Set<string>();
  /** Checkpoints that are damaged, or build on a damaged one. */
  readonly #leftOut = new Set<string>();
  #firstError: AppError | undefined;
  #tries = 0;

  /** `candidates` is either a list of checkpoints, newest first, or the id of the only checkpoint to try. */
  constructor(objects: ObjectStore, cluster: string, candidates: readonly CatalogEntry[] | string) {
    this.#objects = objects;
    this.#cluster = cluster;
    this.#candidates = candidates;
  }

  /**
   * Searches from `which` backwards: `latest`, a time, or an id. An id selects exactly that checkpoint. Throws
   * `checkpoint-unknown` if there is none.
   */
  static async from(objects: ObjectStore, cluster: string, which: string): Promise<ChainSearch> {
    const { newest, listed } = await newestByDate(objects, cluster, which);
    // For an id, `newestByDate` returns `which` unchanged.
    const candidates = newest === which ? which : await historyUpTo(objects, cluster, listed.toReversed(), newest);
    const search = new ChainSearch(objects, cluster, candidates);
    const generation = partsOfId(newest)?.generation ?? INITIAL_CHECKPOINT_GENERATION;
    if (which === "latest" && generation !== INITIAL_CHECKPOINT_GENERATION) await search.findVanished(generation);
    return search;
  }

  /**
   * Detects bases that have disappeared from the store. If a test restore's record names a base of this generation that
   * is newer than all candidates, and its manifest is gone, the base is recorded as damaged.
   */
  async findVanished(generation: number): Promise<void> {
    const candidates = this.#candidates;
    if (typeof candidates === "string") return;
    const newest = candidates.find((it) => it.generation === generation)?.id;
    // Ids sort by generation and then by time. Without a candidate, start at the prefix of this generation's ids.
    const after = newest ?? `g${String(generation).padStart(6, "0")}`;
    const prefix = proofPrefix(this.#cluster);
    const proofs = (await this.#objects.list(prefix, { after: prefix + after })).slice(-PROOFS_MAX).reverse();
    for (const proof of proofs) {
      const base = checkpointOfKey(proof.key) ?? "";
      if (base <= after || partsOfId(base)?.generation !== generation) continue;
      const key = manifestKey(this.#cluster, base);
      if ((await this.#objects.head(key)) !== undefined) continue;
      // Ignore a proof that cannot be authenticated with the store's key, because it may be forged.
      const proofText = (await textAt(this.#objects, proof.key)) ?? "";
      if (proofText === "") continue;
      this.reject(base, damageError(missing(key, "the manifest of a base that a test restore has verified")));
    }
  }

  /**
   * Returns the damaged checkpoints because of which a restore of these chains loses writes. Call it after the `next`
   * that returned the chains.
   */
  async lossesOf(restored: readonly Chain[]): Promise<Damaged[]> {
    // A checkpoint contains all writes of its parent, so it is enough to compare the last one of each excluded branch.
    const parents = new Set([...this.#leftOut].map((id) => this.#parents.get(id)));
    const excludedTips = [...this.#leftOut].filter((id) => !parents.has(id));
    const lostIds = new Set<string>();
    this.lostTips = [];
    await forEachConcurrent(excludedTips, DEFAULT_LIMITS.concurrency, async (id) => {
      const manifest = await tryReadManifest(this.#objects, this.#cluster, id);
      const state = manifest ?? partsOfId(id);
      // Nothing is lost if a restored chain has this checkpoint's writes, or has superseded it.
      if (state !== undefined && isSuperseded(state, restored)) return;
      if (manifest !== undefined) this.lostTips.push(manifest);
      // Collect the checkpoint and its ancestors, among which is the damaged one that caused the loss.
      for (let at: string | null = id; at !== null && !lostIds.has(at); at = this.#parents.get(at) ?? null)
        lostIds.add(at);
    });
    const causes = this.damaged.filter(({ checkpoint }) => lostIds.has(checkpoint));
    // If writes are lost but their cause could not be traced, report all damaged checkpoints.
    return causes.length === 0 && lostIds.size > 0 ? [...this.damaged] : causes;
  }

  /** Returns the chains to try next, or undefined if there are no candidates or attempts left. */
  async next(): Promise<Branches | undefined> {
    if (this.#tries++ >= TRIES_MAX) return undefined;
    return this.#branchesAmong(this.#candidates);
  }

  /**
   * Repeats the last `next`, but never ends a chain with a checkpoint for which `isRefused` is true. A chain may still
   * pass through such a checkpoint, because the agent that took the later one already had those writes.
   */
  async without(isRefused: (manifest: Manifest) => boolean): Promise<Branches | undefined> {
    const candidates = this.#candidates;
    if (typeof candidates === "string") return undefined;
    const refused = new Set<string>();
    await forEachConcurrent(candidates, DEFAULT_LIMITS.concurrency, async ({ id }) => {
      const manifest = await tryReadManifest(this.#objects, this.#cluster, id);
      if (manifest !== undefined && isRefused(manifest)) refused.add(id);
    });
    return this.#branchesAmong(candidates.filter(({ id }) => !refused.has(id)));
  }

  async #branchesAmong(candidates: readonly CatalogEntry[] | string): Promise<Branches | undefined> {
    // The loop terminates, because each failed round rules out a candidate.
    for (let tips = await this.#tips(candidates); tips.length > 0; tips = await this.#tips(candidates)) {
      const chains: Chain[] = [];
      for (const id of tips) {
        try {
          chains.push(await readChain(this.#objects, this.#cluster, id));
        } catch (thrown) {
          this.reject(id, thrown);
          this.#unreadable.add(id);
          break;
        }
      }
      const [first, ...others] = chains;
      if (first !== undefined && chains.length === tips.length) return [first, ...others];
    }
    return undefined;
  }

  /** Returns the id of each branch's last checkpoint, among the candidates that no known damage affects. */
  async #tips(candidates: readonly CatalogEntry[] | string): Promise<string[]> {
    if (typeof candidates === "string") return this.damaged.length === 0 ? [candidates] : [];
    const usable = this.damaged.length === 0 ? candidates : await this.#withoutDamage(candidates);
    // The initial checkpoints of all restores share one generation number, but are not branches of one history.
    const compared = usable[0]?.generation === INITIAL_CHECKPOINT_GENERATION ? usable.slice(0, 1) : usable;
    return findTips(this.#objects, this.#cluster, compared, async (id) => this.#isUsable(id));
  }

  /** Whether no known damage affects the checkpoint. As a side effect, an affected one is added to `#leftOut`. */
  async #isUsable(id: string): Promise<boolean> {
    if (this.damaged.length === 0 || (!this.#unreadable.has(id) && !(await this.#buildsOnDamage(id)))) return true;
    this.#leftOut.add(id);
    return false;
  }

  /** Returns the usable candidates of the newest generation that has any. */
  async #withoutDamage(candidates: readonly CatalogEntry[]): Promise<CatalogEntry[]> {
    const usable: CatalogEntry[] = [];
    for (const [index, entry] of candidates.entries()) {
      const [firstUsable] = usable;
      const isOtherGeneration = firstUsable !== undefined && entry.generation !== firstUsable.generation;
      if (usable.length >= COMPARED_MAX || isOtherGeneration) break;
      if (index % READ_AHEAD === 0)
        await this.#readParents(candidates.slice(index, index + READ_AHEAD).map(({ id }) => id));
      if (await this.#isUsable(entry.id)) usable.push(entry);
    }
    return usable;
  }

  /** Records why a checkpoint cannot be restored. Rethrows errors that are not about damage. */
  reject(checkpoint: string, thrown: unknown): void {
    if (!isDamage(thrown)) throw thrown;
    const damaged = { checkpoint: damagedCheckpoint(thrown) ?? checkpoint, reason: thrown.message };
    if (this.damaged.some((known) => known.checkpoint === damaged.checkpoint)) return;
    this.damaged.push(damaged);
    this.#leftOut.add(damaged.checkpoint);
    this.#firstError ??= thrown;
  }

  /** The error to throw when `next` has returned undefined. */
  get exhausted(): AppError {
    const [first = { checkpoint: "", reason: "it does not exist" }] = this.damaged;
    const candidates = this.#candidates;
    const isSingleCheckpoint = typeof candidates === "string";
    const what = isSingleCheckpoint
      ? `${candidates} cannot be restored`
      : `no checkpoint of ${this.#cluster} can be restored`;
    const hint = isSingleCheckpoint
      ? "Use --from latest: it takes the newest checkpoint that can be restored."
      : "Look for an older copy of the object store: see ops/runbooks/lost-bucket.md.";
    return new AppError(
      this.#firstError?.code ?? "checkpoint-damaged",
      `${what}: ${first.checkpoint} is damaged: ${first.reason}`,
      {
        hint: `Nothing was changed. ${hint}`,
        details: { damaged: this.damaged.map(({ checkpoint }) => checkpoint) },
      },
    );
  }

  /** Whether the checkpoint itself or one of its ancestors is damaged. */
  async #buildsOnDamage(id: string): Promise<boolean> {
    for (let at: string | null = id; at !== null; at = this.#parents.get(at) ?? null) {
      await this.#readParents([at]);
      if (this.damaged.some(({ checkpoint }) => checkpoint === at)) return true;
    }
    return false;
  }

  /** Fills in `#parents` for these checkpoints, and records any damage that it finds in their manifests. */
  async #readParents(ids: readonly string[]): Promise<void> {
    const unread = ids.filter((id) => !this.#parents.has(id));
    await forEachConcurrent(unread, DEFAULT_LIMITS.concurrency, async (id) => {
      // If the read fails, this entry stays, so that the manifest is not read again.
      this.#parents.set(id, null);
      try {
        this.#parents.set(id, (await readManifest(this.#objects, this.#cluster, id)).parent);
      } catch (thrown) {
        // Garbage collection may delete an old checkpoint meanwhile. `readChain` reports it if it is needed.
        if (thrown instanceof AppError && thrown.code === "checkpoint-unknown") return;
        this.reject(id, thrown);
      }
    });
  }
}

/**
 * Returns the checkpoint `first` and all that precede it, newest first. At the start of a generation, the history
 * continues from the checkpoint that the generation was restored from. Checkpoints that a rollback discarded are
 * therefore left out.
 */
async function historyUpTo(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
  first: string,
): Promise<CatalogEntry[]> {
  let history: CatalogEntry[] = [];
  // Each step must reach an earlier generation, so that a wrong record cannot cause an endless loop.
  for (
    let id = first, lastGeneration = Infinity;
    ;
    id = (await initialCheckpointOf(objects, cluster, lastGeneration)) ?? ""
  ) {
    // An initial checkpoint, which a restore has prepared, has no real generation. Follow its parents to one that has.
    while (partsOfId(id)?.generation === INITIAL_CHECKPOINT_GENERATION) {
      history = history.concat(newestFirst.filter((it) => it.id === id));
      id = (await tryReadManifest(objects, cluster, id))?.parent ?? "";
    }
    // An empty id means that there is no predecessor. Its generation counts as Infinity, which ends the search.
    const { generation = Infinity, takenAtMs = 0 } = partsOfId(id) ?? {};
    if (generation >= lastGeneration) return history;
    history = history.concat(newestFirst.filter((it) => it.generation === generation && it.takenAtMs <= takenAtMs));
    lastGeneration = generation;
  }
}
