/**
 * Chooses the checkpoints for a restore, leaving out those that `admission.ts` rejects, such as the checkpoints of a
 * revoked host. It wraps `ChainSearch`, which returns one chain of checkpoints for each branch of the cluster's
 * history. The rejected branches are remembered, so that the caller can save their rows.
 *
 * Revocations are rows inside the checkpoints, so some become known only during the restore. The caller therefore
 * restores what `next` returns, calls `learn` for each restored database, and then calls `confirm`. If that throws, it
 * passes the error to `reject`, and calls `next` again.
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
  /** Whether the caller can fall back on the generation's initial checkpoint. */
  readonly hasOpening?: boolean;
  readonly say: (message: string) => void;
}

/**
 * Thrown when the restored rows reveal that a chosen checkpoint came from a revoked host. The restore then starts
 * again.
 */
class TakerRevoked extends AppError {}

export class GuardedSearch {
  readonly #search: ChainSearch;
  #refused: readonly Chain[] = [];
  /**
   * The nodes that took any rejected checkpoint. All are tracked, because hosts that were excluded together have each
   * other's writes.
   */
  readonly #takers = new Set<string>();
  #options: GuardOptions & Admission;
  /**
   * The ids of rejected checkpoints that are restored anyway, because there are no others, or because an earlier
   * release opened the generation with one.
   */
  readonly #excepted = new Set<string>();

  constructor(search: ChainSearch, options: GuardOptions) {
    this.#search = search;
    this.#options = { ...options, hasMembers: false };
  }

  /** Whether other members are running. The value is reliable only once a branch has been rejected. */
  get hasMembers(): boolean {
    return this.#options.hasMembers;
  }

  /** The branches that the latest call of `next` left out. */
  get refused(): readonly Chain[] {
    return this.#refused;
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
    const { findMembers, hasOpening = false, say } = this.#options;
    const allBranches = await this.#search.next();
    if (findMembers !== undefined) {
      // The rules are stricter while members are running. If every branch passes those, there is no need to ask.
      const failsStrictRules =
        allBranches?.map(tipOf).some(rejectionCheck({ ...this.#options, hasMembers: true })) === true;
      if (failsStrictRules) this.#options = { ...this.#options, hasMembers: await findMembers() };
    }
    const rejectionReasonOf = rejectionCheck(this.#options);
    // Besides testing a checkpoint, this remembers the node that took a rejected one.
    const isRefused = (manifest: Manifest): boolean => {
      if (rejectionReasonOf(manifest) === undefined) return false;
      this.#takers.add(manifest.by.node);
      return true;
    };
    const refused = (allBranches ?? []).filter((chain) => isRefused(tipOf(chain)));
    this.#refused = [];
    if (refused.length === 0) return allBranches;
    const admitted = await this.#search.without(isRefused);
    // If there is no other source of data, a rejected checkpoint is better than an empty cluster.
    const isWaived = admitted === undefined && !this.hasMembers && !hasOpening;
    const verdict = isWaived ? "is restored for lack of another checkpoint, although" : "is left out, because";
    for (const tip of refused.map(tipOf)) say(`${tip.id} ${verdict} ${rejectionReasonOf(tip)}`);
    // Remember the rejected tips that will be restored anyway, so that `confirm` accepts them.
    for (const { id } of (admitted ?? refused).map(tipOf).filter(isRefused)) this.#excepted.add(id);
    if (isWaived) return allBranches;
    this.#refused = refused;
    return admitted;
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
    const rejectionReasonOf = rejectionCheck(this.#options);
    const isRefused = (tip: Manifest): boolean => !this.#excepted.has(tip.id) && rejectionReasonOf(tip) !== undefined;
    if (branches.map(tipOf).some(isRefused))
      throw new TakerRevoked("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /**
   * Returns a filter for the writers (origins) whose writes may still be taken from a rejected branch. `hlc` is the
   * writer's latest timestamp in that branch.
   */
  admitsFrom({ takenAtMs }: Manifest): (origin: string, hlc: Hlc) => boolean {
    const excluded = new Set([...this.#takers, ...revokedSince(this.#options.revoked).keys()]);
    return (origin, hlc) => !excluded.has(originNode(origin)) && !isAhead(hlc, latestStampMs(this.#options, takenAtMs));
  }

  /**
   * Records why these branches could not be restored. Rethrows errors that are about neither damage nor a revocation.
   */
  reject([chain]: Branches, thrown: unknown): void {
    if (!(thrown instanceof TakerRevoked)) this.#search.reject(tipOf(chain).id, thrown);
  }
}

export function tipOf(chain: Chain): Manifest {
  return must(chain.at(-1), "a checkpoint");
}
