/**
 * Keeps a restore from using untrusted checkpoints. Suppose that an operator revokes the host iad-1. The other members
 * now reject iad-1's writes, but iad-1 can still upload checkpoints, and restoring one would let those writes in.
 *
 * Revocations are rows inside the checkpoints, so the restore may learn of iad-1's revocation only after downloading
 * them. The caller therefore repeats the four numbered steps below until an attempt succeeds.
 *
 * Each attempt restores a list of chains (`Branches`). A chain is a full checkpoint and its deltas. There are several
 * chains if, for example, both sides of a network partition took checkpoints.
 */
import { AppError, type Hlc, must } from "@patina/base";
import type { Branches, Chain, ChainSearch, Manifest } from "@patina/checkpoint";
import type { Admission } from "./admission.js";
import { RestoreTrust } from "./restore-trust.js";
import { findTrustedAlternatives } from "./trusted-alternatives.js";

export interface GuardOptions extends Omit<Admission, "hasMembers"> {
  readonly cluster: string;
  /** Checks whether other members of the cluster are running. */
  readonly findMembers?: () => Promise<boolean>;
  /** Whether the caller can fall back on the checkpoint to which an operator last restored the cluster. */
  readonly hasInitialCheckpoint?: boolean;
  readonly say: (message: string) => void;
}

/** A chain's last checkpoint, which alone decides whether the chain is trusted. */
export function tipOf(chain: Chain): Manifest {
  return must(chain.at(-1), "a checkpoint");
}

class TakenByRevokedHost extends AppError {}

export class TrustedChainSearch {
  readonly #search: ChainSearch;
  readonly #options: GuardOptions;
  /** Refuses checkpoints that come from a revoked host or a replaced CA, or that have timestamps in the future. */
  readonly #trust: RestoreTrust;
  #leftOut: readonly Chain[] = [];

  constructor(search: ChainSearch, options: GuardOptions) {
    this.#search = search;
    this.#options = options;
    this.#trust = new RestoreTrust(options.cluster, { ...options, hasMembers: false });
  }

  /** Step 1: returns the chains to restore, or undefined if there are none left to try. */
  async next(): Promise<Branches | undefined> {
    const { findMembers } = this.#options;
    const proposed = await this.#search.next();
    // Running members can supply the data instead, so the rules are stricter if there are any. Looking for members can
    // take seconds, so do it only if the stricter rules would refuse a chain.
    if (findMembers !== undefined && this.#trust.wouldRefuseIfMembersRun(proposed?.map(tipOf) ?? []))
      this.#trust.hasMembers = await findMembers();
    this.#leftOut = [];
    return proposed === undefined ? undefined : this.#replaceUntrusted(proposed);
  }

  async #replaceUntrusted(proposed: Branches): Promise<Branches | undefined> {
    const { hasInitialCheckpoint = false, say } = this.#options;
    const whyRefused = this.#trust.currentCheck();
    const untrusted = proposed.filter((chain) => whyRefused(tipOf(chain)) !== undefined);
    if (untrusted.length === 0) return proposed;

    const tips = untrusted.map(tipOf);
    // If there are no alternatives, this call exempts `tips` from step 3, so that they can serve as a last resort.
    const alternatives = await findTrustedAlternatives(this.#search, this.#trust, tips);
    const hasOtherSourceOfData = alternatives !== undefined || this.hasMembers || hasInitialCheckpoint;
    if (hasOtherSourceOfData) {
      for (const tip of tips) say(`${tip.id} is left out, because ${whyRefused(tip)}`);
      this.#leftOut = untrusted;
      return alternatives;
    }
    // An untrusted checkpoint is better than an empty cluster.
    for (const tip of tips) say(`${tip.id} is restored for lack of another checkpoint, although ${whyRefused(tip)}`);
    return proposed;
  }

  /**
   * Step 2: reads the revocations in one restored chain's database. Call it for each chain before merging the chains. A
   * host that learns of its revocation late records a later revocation time. A merge would keep only that later time,
   * so the checkpoints that the host took in between would look trusted.
   */
  readRevocationsFrom(databasePath: string): void {
    this.#trust.readRevocations(databasePath);
  }

  /**
   * Step 3: throws if the revocations from step 2 make one of the restored chains untrusted. A chain that step 1
   * knowingly returned as a last resort passes.
   */
  assertStillTrusted(branches: Branches): void {
    if (!this.#trust.allowsAll(branches.map(tipOf)))
      throw new TakenByRevokedHost("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /** Step 4, after a failed attempt: records any damage, so that step 1 avoids it. Rethrows unexpected errors. */
  ruleOutOrRethrow([chain]: Branches, thrown: unknown): void {
    if (thrown instanceof TakenByRevokedHost) return; // Step 2 has already recorded the revocation.
    this.#search.reject(tipOf(chain).id, thrown);
  }

  // iad-1's refused chain may have the only copy of iad-2's last writes. The remaining methods help to rescue those.

  /** The chains that step 1 refused. Untrusted chains that step 1 returned as a last resort are not included. */
  get refused(): readonly Chain[] {
    return this.#leftOut;
  }

  get refusedIds(): string[] {
    return this.#leftOut.map((chain) => tipOf(chain).id);
  }

  /** Whether other members are running. Step 1 finds out only when needed, so rely on this only after a refusal. */
  get hasMembers(): boolean {
    return this.#trust.hasMembers;
  }

  /** The keys of the database rows that record the known revocations. */
  get revocations(): ReadonlySet<string> {
    return this.#trust.revocationRowIds();
  }

  /** Returns a filter that says whose writes may be rescued from a refused checkpoint. */
  trustedWritersIn(refusedTip: Manifest): (writer: string, latestWrite: Hlc) => boolean {
    return this.#trust.trustedWritersIn(refusedTip);
  }
}
