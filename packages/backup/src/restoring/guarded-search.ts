/**
 * Chooses the checkpoints for a restore, and refuses untrusted ones, such as those that a revoked host kept taking.
 * A chain is a full checkpoint and its deltas. `Branches` has several chains if the backup has forked, as in Git.
 *
 * Revocations are rows inside the checkpoints, so some become known only during the restore. The caller therefore
 * repeats the four numbered steps below until a restore succeeds.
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

export class GuardedSearch {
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
    // A checkpoint from 12:00 may have a row that a fast clock dated 13:00. It is refused if members are running,
    // because it would undo their deletion of 12:30. Finding them can take seconds, so it is done only if it matters.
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
    // If this search finds nothing, it also tells `#trust` to let the untrusted chains pass step 3.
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
   * Step 2: reads the revocations in each restored chain's database. Call it before merging the databases, because a
   * host that learns of its revocation late records a later time, which would win the merge.
   */
  learn(databasePath: string): void {
    this.#trust.readRevocations(databasePath);
  }

  /** Step 3: throws if those revocations rule out one of the restored chains. */
  confirm(branches: Branches): void {
    if (!this.#trust.allowsAll(branches.map(tipOf)))
      throw new TakenByRevokedHost("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /** Step 4, if the restore or step 3 threw: records damage for the next attempt, and rethrows unexpected errors. */
  reject([chain]: Branches, thrown: unknown): void {
    if (thrown instanceof TakenByRevokedHost) return; // Step 2 has already recorded the revocation.
    this.#search.reject(tipOf(chain).id, thrown);
  }

  // The rest lets the caller rescue trusted members' writes from the chains that step 1 left out.

  /** The chains that were left out. Empty if step 1 returned the untrusted chains for lack of any others. */
  get refused(): readonly Chain[] {
    return this.#leftOut;
  }

  get refusedIds(): string[] {
    return this.#leftOut.map((chain) => tipOf(chain).id);
  }

  /** Whether other members are running. The value is reliable only once a chain has been refused. */
  get hasMembers(): boolean {
    return this.#trust.hasMembers;
  }

  /** The keys of the database rows that record the known revocations. */
  get revocations(): ReadonlySet<string> {
    return this.#trust.revocationRowIds();
  }

  /** Returns a filter that says whose writes may be rescued from a refused checkpoint. */
  admitsFrom(refusedTip: Manifest): (writer: string, latestWrite: Hlc) => boolean {
    return this.#trust.trustedWritersIn(refusedTip);
  }
}
