/**
 * Finds the most complete checkpoints that can be restored. Only a restore shows whether they can, so the caller tries the chains in the
 * order given here, and reports the damage that it meets. Every later checkpoint that builds on a damaged one is then left out.
 */
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import { DEFAULT_LIMITS } from "../limits.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "../store-failure.js";
import { type CatalogEntry, COMPARED_MAX, findTips, ifReadable } from "./branches.js";
import { newestByDate, readChain, readManifest } from "./catalog.js";
import { damagedCheckpoint, damageError, missing } from "./damage.js";
import { openedBy } from "./generation.js";
import { checkpointOfKey, manifestKey, OPENING, partsOfId, proofPrefix } from "./keys.js";
import type { Manifest } from "./manifest.js";
import { textAt } from "./spare.js";
import { isSuperseded } from "./superseded.js";

/** A checkpoint that was tried, or whose manifest was read, and that cannot be restored. */
export interface Damaged {
  readonly checkpoint: string;
  readonly reason: string;
}

/** The manifests to restore in order: a base, and the deltas after it. */
export type Chain = readonly Manifest[];

/** The chain of each branch, the most complete first. Usually there is one. */
export type Branches = readonly [Chain, ...Chain[]];

/** Chains to try. Each try reads whole checkpoints, and a store that damages everything must not keep the caller for hours. */
const TRIES_MAX = 10;
/** Manifests read ahead while looking for a checkpoint that does not build on a damaged one. */
const READ_AHEAD = 64;
/** The newest proofs whose bases are looked for. */
const PROOFS_MAX = 3;

export class ChainSearch {
  /** In the order in which the damage was found, so the newest checkpoint comes first. */
  readonly damaged: Damaged[] = [];
  /** The readable last checkpoints of the branches that the last `lossesOf` has found lost. */
  lostTips: Manifest[] = [];
  readonly #objects: ObjectStore;
  readonly #cluster: string;
  readonly #candidates: readonly CatalogEntry[] | string;
  /** The parent of each manifest that was read; null for a base. */
  readonly #parents = new Map<string, string | null>();
  readonly #unreadable = new Set<string>();
  /** Checkpoints that are damaged, or build on a damaged one. */
  readonly #leftOut = new Set<string>();
  #firstError: AppError | undefined;
  #tries = 0;

  /** `candidates` are checkpoints, newest first, or the id of the only one. */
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
    const candidates = newest === which ? which : await notAfter(objects, cluster, listed.toReversed(), newest);
    const search = new ChainSearch(objects, cluster, candidates);
    const generation = partsOfId(newest)?.generation ?? OPENING;
    if (which === "latest" && generation !== OPENING) await search.findVanished(generation);
    return search;
  }

  /** Notes as damaged the generation's bases that are newer than all candidates, and of which only the proof is left. */
  async findVanished(generation: number): Promise<void> {
    const candidates = this.#candidates;
    if (typeof candidates === "string") return;
    const newest = candidates.find((it) => it.generation === generation)?.id;
    const after = newest ?? `g${String(generation).padStart(6, "0")}`;
    const prefix = proofPrefix(this.#cluster);
    const proofs = (await this.#objects.list(prefix, { after: prefix + after })).slice(-PROOFS_MAX).reverse();
    for (const proof of proofs) {
      const base = checkpointOfKey(proof.key) ?? "";
      if (base <= after || partsOfId(base)?.generation !== generation) continue;
      const key = manifestKey(this.#cluster, base);
      // A proof that the store's key does not open may be forged.
      if ((await this.#objects.head(key)) !== undefined || ((await textAt(this.#objects, proof.key)) ?? "") === "")
        continue;
      this.reject(base, damageError(missing(key, "the manifest of a base that a test restore has verified")));
    }
  }

  /** The damage that costs a restore of these chains any writes. Call it after the `next` that offered them. */
  async lossesOf(restored: readonly Chain[]): Promise<Damaged[]> {
    // A checkpoint has all writes of its parent, so only the last ones are compared.
    const parents = new Set([...this.#leftOut].map((id) => this.#parents.get(id)));
    const last = [...this.#leftOut].filter((id) => !parents.has(id));
    const lost = new Set<string>();
    this.lostTips = [];
    await forEachConcurrent(last, DEFAULT_LIMITS.concurrency, async (id) => {
      const manifest = await ifReadable(this.#objects, this.#cluster, id);
      const state = manifest ?? partsOfId(id);
      if (state !== undefined && isSuperseded(state, restored)) return;
      if (manifest !== undefined) this.lostTips.push(manifest);
      for (let at: string | null = id; at !== null && !lost.has(at); at = this.#parents.get(at) ?? null) lost.add(at);
    });
    const causes = this.damaged.filter(({ checkpoint }) => lost.has(checkpoint));
    return causes.length === 0 && lost.size > 0 ? [...this.damaged] : causes;
  }

  /** Undefined if no further checkpoint is worth a try. */
  async next(): Promise<Branches | undefined> {
    if (this.#tries++ >= TRIES_MAX) return undefined;
    return this.#branchesAmong(this.#candidates);
  }

  /** Like the last `next`, but no refused checkpoint is a tip. Others may still build on one, since their takers held its versions. */
  async without(isRefused: (manifest: Manifest) => boolean): Promise<Branches | undefined> {
    const candidates = this.#candidates;
    if (typeof candidates === "string") return undefined;
    const refused = new Set<string>();
    await forEachConcurrent(candidates, DEFAULT_LIMITS.concurrency, async ({ id }) => {
      const manifest = await ifReadable(this.#objects, this.#cluster, id);
      if (manifest !== undefined && isRefused(manifest)) refused.add(id);
    });
    return this.#branchesAmong(candidates.filter(({ id }) => !refused.has(id)));
  }

  async #branchesAmong(candidates: readonly CatalogEntry[] | string): Promise<Branches | undefined> {
    // Each round that fails rules out a candidate.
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

  async #tips(candidates: readonly CatalogEntry[] | string): Promise<string[]> {
    if (typeof candidates === "string") return this.damaged.length === 0 ? [candidates] : [];
    const usable = this.damaged.length === 0 ? candidates : await this.#withoutDamage(candidates);
    const compared = usable[0]?.generation === OPENING ? usable.slice(0, 1) : usable;
    return findTips(this.#objects, this.#cluster, compared, async (id) => this.#isUsable(id));
  }

  async #isUsable(id: string): Promise<boolean> {
    if (this.damaged.length === 0 || (!this.#unreadable.has(id) && !(await this.#buildsOnDamage(id)))) return true;
    this.#leftOut.add(id);
    return false;
  }

  async #withoutDamage(candidates: readonly CatalogEntry[]): Promise<CatalogEntry[]> {
    const usable: CatalogEntry[] = [];
    for (const [index, entry] of candidates.entries()) {
      if (usable.length >= COMPARED_MAX || entry.generation !== (usable[0] ?? entry).generation) break;
      if (index % READ_AHEAD === 0)
        await this.#readParents(candidates.slice(index, index + READ_AHEAD).map(({ id }) => id));
      if (await this.#isUsable(entry.id)) usable.push(entry);
    }
    return usable;
  }

  /** Notes why a checkpoint cannot be restored. Rethrows errors that are not about damage. */
  reject(checkpoint: string, thrown: unknown): void {
    if (!isDamage(thrown)) throw thrown;
    const damaged = { checkpoint: damagedCheckpoint(thrown) ?? checkpoint, reason: thrown.message };
    if (this.damaged.some((known) => known.checkpoint === damaged.checkpoint)) return;
    this.damaged.push(damaged);
    this.#leftOut.add(damaged.checkpoint);
    this.#firstError ??= thrown;
  }

  /** The error for the case that `next` has found nothing. */
  get exhausted(): AppError {
    const [first = { checkpoint: "", reason: "it does not exist" }] = this.damaged;
    const candidates = this.#candidates;
    const isOne = typeof candidates === "string";
    const what = isOne ? `${candidates} cannot be restored` : `no checkpoint of ${this.#cluster} can be restored`;
    const hint = isOne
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

  async #buildsOnDamage(id: string): Promise<boolean> {
    for (let at: string | null = id; at !== null; at = this.#parents.get(at) ?? null) {
      await this.#readParents([at]);
      if (this.damaged.some(({ checkpoint }) => checkpoint === at)) return true;
    }
    return false;
  }

  async #readParents(ids: readonly string[]): Promise<void> {
    const unread = ids.filter((id) => !this.#parents.has(id));
    await forEachConcurrent(unread, DEFAULT_LIMITS.concurrency, async (id) => {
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
 * A checkpoint and all before it, newest first. Checkpoints that a rollback discarded are left out: before a generation comes
 * the checkpoint that it began with.
 */
async function notAfter(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
  first: string,
): Promise<CatalogEntry[]> {
  let found: CatalogEntry[] = [];
  // Generations must fall, so that a wrong record cannot lead in a circle.
  for (let id = first, before = Infinity; ; id = (await openedBy(objects, cluster, before)) ?? "") {
    while (partsOfId(id)?.generation === OPENING) {
      found = found.concat(newestFirst.filter((it) => it.id === id));
      id = (await ifReadable(objects, cluster, id))?.parent ?? "";
    }
    const { generation = Infinity, takenAtMs = 0 } = partsOfId(id) ?? {};
    if (generation >= before) return found;
    found = found.concat(newestFirst.filter((it) => it.generation === generation && it.takenAtMs <= takenAtMs));
    before = generation;
  }
}
