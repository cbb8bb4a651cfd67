/**
 * Chooses the checkpoints for a restore, and rejects those from a revoked host, from a replaced CA, or with timestamps
 * in the future. `ChainSearch` proposes one chain (a full checkpoint and its deltas) for each branch of the backup. A
 * revoked host that keeps running, for example, creates a branch of its own. A chain's last checkpoint is its tip.
 *
 * Revocations are rows inside the checkpoints, so some become known only during the restore. The caller therefore:
 *
 * 1. restores the chains that `next` returns,
 * 2. calls `learn` to read the revocations in each restored database,
 * 3. calls `confirm`. If that or the restore throws, it passes the error to `reject`, and returns to step 1.
 *
 * Afterwards, `refused` and `admitsFrom` let the caller rescue other members' writes from the rejected branches.
 */
import { AppError, type Hlc, must, originNode } from "@patina/base";
import type { Branches, Chain, ChainSearch, Manifest } from "@patina/checkpoint";
import { hostId } from "@patina/security";
import { HOST_REVOCATIONS, ACCESS_RECORDS, queryImage } from "@patina/database";
import { type Admission, isAhead, rejectionCheck, latestStampMs, revokedHostsIn, revokedSince } from "./admission.js";

export interface GuardOptions extends Omit<Admission, "hasMembers"> {
  readonly cluster: string;
  /** Checks whether other members are running. That can take seconds, so it is called only if the result matters. */
  readonly findMembers?: () => Promise<boolean>;
  /** Whether the caller can fall back on the checkpoint to which an operator last restored the cluster. */
  readonly hasInitialCheckpoint?: boolean;
  readonly say: (message: string) => void;
}

/**
 * Thrown when the restored rows reveal that a chosen checkpoint came from a revoked host. The restore then starts
 * again.
 */
class TakerRevoked extends AppError {}

export class GuardedSearch {
  readonly #search: ChainSearch;
  #rejectedChains: readonly Chain[] = [];
  /**
   * The nodes that took any rejected checkpoint. All are tracked, because hosts that were excluded together have each
   * other's writes.
   */
  readonly #distrustedNodes = new Set<string>();
  /** Two fields change during the search: `next` determines `hasMembers`, and `learn` adds to `revoked`. */
  #options: GuardOptions & Admission;
  /** The ids of checkpoints that fail the checks but cannot be avoided, so that `confirm` must let them pass. */
  readonly #unavoidableIds = new Set<string>();

  constructor(search: ChainSearch, options: GuardOptions) {
    this.#search = search;
    this.#options = { ...options, hasMembers: false };
  }

  /** Whether other members are running. The value is reliable only once a branch has been rejected. */
  get hasMembers(): boolean {
    return this.#options.hasMembers;
  }

  /** The rejected branches that the latest `next` left out. Empty if it returned them for lack of any others. */
  get refused(): readonly Chain[] {
    return this.#rejectedChains;
  }

  get refusedIds(): string[] {
    return this.#rejectedChains.map((chain) => tipOf(chain).id);
  }

  /** The ids of the rows that revoke hosts. */
  get revocations(): ReadonlySet<string> {
    const { cluster, revoked } = this.#options;
    return new Set(
      [...revokedSince(revoked).keys()].map((node) => ACCESS_RECORDS.revocation.key.of(hostId(cluster, node))),
    );
  }

  /** Returns the chains to try next, or undefined if there are none left. */
  async next(): Promise<Branches | undefined> {
    const { findMembers } = this.#options;
    const proposed = await this.#search.next();
    if (findMembers !== undefined && this.#wouldRejectIfMembersRun(proposed ?? []))
      this.#options = { ...this.#options, hasMembers: await findMembers() };
    this.#rejectedChains = [];
    return proposed === undefined ? undefined : this.#replaceRejectedChains(proposed);
  }

  /** The limit on timestamps is stricter while members run. If every chain meets it, there is no need to find them. */
  #wouldRejectIfMembersRun(chains: readonly Chain[]): boolean {
    const whyRejected = rejectionCheck({ ...this.#options, hasMembers: true });
    return chains.some((chain) => whyRejected(tipOf(chain)) !== undefined);
  }

  /** Replaces the proposed chains if any has a rejected tip, unless that would leave no source of data at all. */
  async #replaceRejectedChains(proposed: Branches): Promise<Branches | undefined> {
    const { hasMembers, hasInitialCheckpoint = false, say } = this.#options;
    const whyRejected = rejectionCheck(this.#options);
    const isRejected = (manifest: Manifest): boolean => whyRejected(manifest) !== undefined;
    const rejectedChains = proposed.filter((chain) => isRejected(tipOf(chain)));
    if (rejectedChains.length === 0) return proposed;
    const rejectedTips = rejectedChains.map(tipOf);
    for (const tip of rejectedTips) this.#distrustedNodes.add(tip.by.node);

    const alternatives = await this.#searchAgainWithout(isRejected);
    if (alternatives === undefined) this.#exemptFromChecks(rejectedTips);

    const hasOtherSource = alternatives !== undefined || hasMembers || hasInitialCheckpoint;
    if (hasOtherSource) {
      for (const tip of rejectedTips) say(`${tip.id} is left out, because ${whyRejected(tip)}`);
      this.#rejectedChains = rejectedChains;
      return alternatives;
    }
    // A rejected checkpoint is better than an empty cluster.
    for (const tip of rejectedTips)
      say(`${tip.id} is restored for lack of another checkpoint, although ${whyRejected(tip)}`);
    return proposed;
  }

  async #searchAgainWithout(isRejected: (manifest: Manifest) => boolean): Promise<Branches | undefined> {
    const chains = await this.#search.without((manifest) => {
      if (!isRejected(manifest)) return false;
      this.#distrustedNodes.add(manifest.by.node); // The search also reaches older checkpoints, from other nodes.
      return true;
    });
    // The search never leaves out the checkpoint that an operator's restore has made the cluster's starting point.
    // With an earlier release of Patina, that can be one that fails the checks.
    if (chains !== undefined) this.#exemptFromChecks(chains.map(tipOf).filter(isRejected));
    return chains;
  }

  #exemptFromChecks(unavoidableTips: readonly Manifest[]): void {
    for (const tip of unavoidableTips) {
      this.#distrustedNodes.add(tip.by.node);
      this.#unavoidableIds.add(tip.id);
    }
  }

  /**
   * Reads the revocations in a restored database. Call it for each branch before merging, because a host that learns of
   * its revocation late records a later time, which would win the merge.
   */
  learn(database: string): void {
    const { revoked, cluster } = this.#options;
    const found = revokedHostsIn(queryImage(database, HOST_REVOCATIONS), cluster);
    this.#options = { ...this.#options, revoked: [...revoked, ...found] };
  }

  /** Throws if the revocations learned since `next` rule out one of the branches. Pass that error to `reject`. */
  confirm(branches: Branches): void {
    const whyRejected = rejectionCheck(this.#options);
    const isRuledOut = (tip: Manifest): boolean => !this.#unavoidableIds.has(tip.id) && whyRejected(tip) !== undefined;
    if (branches.map(tipOf).some(isRuledOut))
      throw new TakerRevoked("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /**
   * Returns a filter for the writers (origins) whose writes may still be taken from a rejected branch. `hlc` is the
   * writer's latest timestamp in that branch.
   */
  admitsFrom({ takenAtMs }: Manifest): (origin: string, hlc: Hlc) => boolean {
    const excluded = new Set([...this.#distrustedNodes, ...revokedSince(this.#options.revoked).keys()]);
    return (origin, hlc) => !excluded.has(originNode(origin)) && !isAhead(hlc, latestStampMs(this.#options, takenAtMs));
  }

  /**
   * Records why these branches could not be restored. Rethrows errors that are about neither damage nor a revocation.
   */
  reject([chain]: Branches, thrown: unknown): void {
    // `learn` has already recorded the revocation, so `next` will leave that host's checkpoints out.
    if (thrown instanceof TakerRevoked) return;
    this.#search.reject(tipOf(chain).id, thrown);
  }
}

export function tipOf(chain: Chain): Manifest {
  return must(chain.at(-1), "a checkpoint");
}
