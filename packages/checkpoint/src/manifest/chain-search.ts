/**
 * Finds the best checkpoints to restore when some may be damaged. A restore needs a chain: a base (a full checkpoint)
 * and the deltas that follow it. The chain's last checkpoint is its tip. Only restoring a chain shows whether the chain
 * is intact, so the caller searches by trial:
 *
 * 1. `next` proposes a chain, such as [base, A, B, C].
 * 2. The restore finds that B is damaged, and the caller passes B to `reject`. `next` then proposes [base, A].
 * 3. `lossesOf` says whether restoring that shorter chain loses any writes.
 *
 * Each restore begins a new "generation", a numbered period of the cluster's history.
 */
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { ObjectStore } from "../object-store.ts";
import { type CatalogEntry, COMPARED_MAX, findTips, tryReadManifest } from "./branches.ts";
import { newestByDate } from "./catalog.ts";
import { historyUpTo } from "./checkpoint-history.ts";
import { INITIAL_CHECKPOINT_GENERATION, partsOfId } from "./keys.ts";
import { type Damaged, KnownDamage } from "./known-damage.ts";
import type { Manifest } from "./manifest.ts";
import { readChain } from "./read-chain.ts";
import { isSuperseded } from "./superseded.ts";
import { vanishedBases } from "./vanished-bases.ts";

/** The descriptions (manifests) of the checkpoints to restore, in order: a base, and the deltas after it. */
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

/** The checkpoints that may be tried: a `single` checkpoint for `--from ID`, or a `list` for `latest` or a time. */
type Candidates =
  | { readonly kind: "single"; readonly id: string }
  | { readonly kind: "list"; readonly newestFirst: readonly CatalogEntry[] };

export class ChainSearch {
  /** The second result of `lossesOf`: the tips whose writes are lost, if their manifests are readable. */
  lostTips: Manifest[] = [];
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  readonly #candidates: Candidates;
  /** Remembers the damaged checkpoints, and excludes every checkpoint that builds on one of them. */
  readonly #damage: KnownDamage;
  #tries = 0;

  /** `candidates` is either a list of checkpoints, newest first, or the id of the only checkpoint to try. */
  constructor(objects: ObjectStore, cluster: string, candidates: readonly CatalogEntry[] | string) {
    this.#objects = objects;
    this.#cluster = cluster;
    this.#candidates =
      typeof candidates === "string" ? { kind: "single", id: candidates } : { kind: "list", newestFirst: candidates };
    this.#damage = new KnownDamage(objects, cluster);
  }

  /**
   * Creates a search. If `which` is `latest` or a time, the search goes backwards from that point. If `which` is an id,
   * it tries only that checkpoint. Throws `checkpoint-unknown` if no checkpoint matches.
   */
  static async from(objects: ObjectStore, cluster: string, which: string): Promise<ChainSearch> {
    const { newest, listed } = await newestByDate(objects, cluster, which);
    const isId = newest === which; // Only an id resolves to itself.
    if (isId) return new ChainSearch(objects, cluster, which);
    const candidates = await historyUpTo(objects, cluster, listed.toReversed(), newest);
    const search = new ChainSearch(objects, cluster, candidates);
    // For `latest`, check whether even newer bases of the same generation have vanished from the store. The check is
    // skipped if a restore wrote the newest checkpoint, because such an id does not reveal the generation.
    const parts = partsOfId(newest);
    if (which === "latest" && parts !== undefined && !isWrittenByRestore(parts))
      await search.rejectVanishedBases(parts.generation);
    return search;
  }

  /** The damaged checkpoints in the order in which they were found, so the newest comes first. */
  get damaged(): Damaged[] {
    return this.#damage.damaged;
  }

  /**
   * Finds bases that are newer than all candidates but have vanished from the store, and records them as damaged. The
   * evidence for a vanished base is the record that its test restore has left behind.
   */
  async rejectVanishedBases(generation: number): Promise<void> {
    if (this.#candidates.kind === "single") return;
    const vanished = vanishedBases(this.#objects, this.#cluster, generation, this.#candidates.newestFirst);
    for await (const { id, error } of vanished) this.reject(id, error);
  }

  /** Returns the chains to try next, or undefined if there are no candidates or attempts left. */
  async next(): Promise<Branches | undefined> {
    if (this.#tries++ >= TRIES_MAX) return undefined;
    return this.#branchesAmong(this.#candidates);
  }

  /** Records why a checkpoint cannot be restored. Rethrows errors that are not about damage. */
  reject(checkpoint: string, thrown: unknown): void {
    this.#damage.record(checkpoint, thrown);
  }

  /**
   * Returns the damaged checkpoints that make this restore lose writes. If damage to B has cut [base, A, B, C] to
   * [base, A], it returns B, and sets `lostTips` to C. `restored` is the last result of `next`.
   */
  async lossesOf(restored: readonly Chain[]): Promise<Damaged[]> {
    const lostTipIds: string[] = [];
    this.lostTips = [];
    // A checkpoint contains all writes of its parent, so it is enough to compare the tips that damage has excluded.
    await forEachConcurrent(this.#damage.excludedTips(), DEFAULT_LIMITS.concurrency, async (id) => {
      const manifest = await tryReadManifest(this.#objects, this.#cluster, id);
      const tip = manifest ?? partsOfId(id); // Without a manifest, the id still gives the date.
      // Nothing counts as lost if a restored chain has this tip's writes, or starts from a later base.
      if (tip !== undefined && isSuperseded(tip, restored)) return;
      if (manifest !== undefined) this.lostTips.push(manifest);
      lostTipIds.push(id);
    });
    return this.#damage.causesOfLosing(lostTipIds);
  }

  /**
   * Returns the best chains whose tips the caller trusts, or undefined if there are none, or if the search is for a
   * single id. The caller may refuse a checkpoint from a revoked host, for example.
   *
   * Refusing C turns [base, A, B, C] into [base, A, B]. A refused checkpoint is not damaged, so it may stay
   * inside a chain: refusing only B changes nothing, because the trusted agent that took C already had B's writes.
   */
  async branchesExcludingTips(isRefused: (manifest: Manifest) => boolean): Promise<Branches | undefined> {
    if (this.#candidates.kind === "single") return undefined;
    const { newestFirst } = this.#candidates;
    const refused = new Set<string>();
    await forEachConcurrent(newestFirst, DEFAULT_LIMITS.concurrency, async ({ id }) => {
      const manifest = await tryReadManifest(this.#objects, this.#cluster, id);
      if (manifest !== undefined && isRefused(manifest)) refused.add(id);
    });
    return this.#branchesAmong({ kind: "list", newestFirst: newestFirst.filter(({ id }) => !refused.has(id)) });
  }

  /** The error to throw when `next` has returned undefined. */
  get nothingRestorableError(): AppError {
    const [first = { checkpoint: "", reason: "it does not exist" }] = this.damaged;
    const candidates = this.#candidates;
    const isSingle = candidates.kind === "single";
    const what = isSingle ? `${candidates.id} cannot be restored` : `no checkpoint of ${this.#cluster} can be restored`;
    const hint = isSingle
      ? "Use --from latest: it takes the newest checkpoint that can be restored."
      : "Look for an older copy of the object store: see ops/runbooks/lost-bucket.md.";
    const code = this.#damage.firstError?.code ?? "checkpoint-damaged";
    return new AppError(code, `${what}: ${first.checkpoint} is damaged: ${first.reason}`, {
      hint: `Nothing was changed. ${hint}`,
      details: { damaged: this.damaged.map(({ checkpoint }) => checkpoint) },
    });
  }

  async #branchesAmong(candidates: Candidates): Promise<Branches | undefined> {
    // The loop terminates, because each failed round rules out a candidate.
    for (;;) {
      const tipIds = await this.#usableTips(candidates);
      if (tipIds.length === 0) return undefined;
      const branches = await this.#tryReadChains(tipIds);
      if (branches !== undefined) return branches;
    }
  }

  /** Returns the id of each branch's tip, among the candidates that no known damage affects. */
  async #usableTips(candidates: Candidates): Promise<string[]> {
    const hasDamage = this.damaged.length > 0;
    if (candidates.kind === "single") return hasDamage ? [] : [candidates.id];
    const usable = hasDamage ? await this.#withoutDamage(candidates.newestFirst) : candidates.newestFirst;
    // If an earlier restore wrote the newest checkpoint, that checkpoint supersedes all others, and is the only tip.
    const [newest] = usable;
    const compared = newest !== undefined && isWrittenByRestore(newest) ? [newest] : usable;
    return findTips(this.#objects, this.#cluster, compared, async (id) => this.#damage.checkUsableOrExclude(id));
  }

  /** Returns the usable candidates of the newest generation that has any. */
  async #withoutDamage(candidates: readonly CatalogEntry[]): Promise<CatalogEntry[]> {
    const usable: CatalogEntry[] = [];
    for (const [index, entry] of candidates.entries()) {
      const [firstUsable] = usable;
      const isOtherGeneration = firstUsable !== undefined && entry.generation !== firstUsable.generation;
      if (usable.length >= COMPARED_MAX || isOtherGeneration) break;
      const startsBatch = index % READ_AHEAD === 0;
      if (startsBatch)
        await this.#damage.cacheParentIds(candidates.slice(index, index + READ_AHEAD).map(({ id }) => id));
      if (await this.#damage.checkUsableOrExclude(entry.id)) usable.push(entry);
    }
    return usable;
  }

  /** Reads each tip's chain of manifests. At the first broken chain, it records the damage and returns undefined. */
  async #tryReadChains(tipIds: readonly string[]): Promise<Branches | undefined> {
    const chains: Chain[] = [];
    for (const id of tipIds) {
      try {
        chains.push(await readChain(this.#objects, this.#cluster, id));
      } catch (thrown) {
        this.#damage.recordBrokenChain(id, thrown);
        return undefined;
      }
    }
    const [first, ...others] = chains;
    return first === undefined ? undefined : [first, ...others];
  }
}

/** Whether a restore wrote this checkpoint to start a generation. Such an id has a reserved generation number. */
function isWrittenByRestore({ generation }: { readonly generation: number }): boolean {
  return generation === INITIAL_CHECKPOINT_GENERATION;
}
