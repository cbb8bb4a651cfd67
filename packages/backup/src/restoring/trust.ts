/**
 * Keeps a restore from bringing in writes that the members would reject over gossip. A revoked host, for example, can
 * still upload checkpoints. A checkpoint is refused if its host had been revoked, if its host's CA had been replaced,
 * or if it has timestamps in the future.
 *
 * A checkpoint is refused as a whole, because the rows that its bad versions overwrote are gone. A revoked host's
 * earlier checkpoints stay valid, because operators revoke lost hosts before they restore from them.
 */
import { AppError, type Hlc, hlcToMs, must, originNode } from "@patina/base";
import {
  type Branches,
  type Chain,
  type ChainSearch,
  INITIAL_CHECKPOINT_GENERATION,
  isFutureDated,
  type Manifest,
} from "@patina/checkpoint";
import { ACCESS_RECORDS, HOST_REVOCATIONS, queryImage } from "@patina/database";
import { hostId, hostOf } from "@patina/security";

export interface RevokedHost {
  readonly node: string;
  readonly atMs: number;
  /** The node that wrote the revocation. */
  readonly by: string;
}

/** The facts against which checkpoints are checked. */
export interface Admission {
  /** The time by the object store's clock, and how far that clock is behind this host's clock. */
  readonly clock: { readonly nowMs: number; readonly behindMs: number };
  /** Whether other members of the cluster are running. */
  readonly hasMembers: boolean;
  readonly revoked: readonly RevokedHost[];
  /** For each replaced CA, the time of its replacement. */
  readonly ended: ReadonlyMap<string, number>;
}

/** Extracts the cluster's revoked hosts from the result of the query `HOST_REVOCATIONS`. */
export function revokedHostsIn(rows: readonly (readonly unknown[])[], cluster: string): RevokedHost[] {
  return rows.flatMap(([id, at, writerId]) => {
    const host = hostOf(String(id));
    const atMs = Number(at);
    return host?.cluster === cluster && atMs > 0 ? [{ node: host.node, atMs, by: originNode(String(writerId)) }] : [];
  });
}

/** Whether a hybrid logical clock's timestamp lies further in the future than clock differences can explain. */
export function isFutureTimestamp(hlc: Hlc, nowMs: number): boolean {
  return isFutureDated(hlcToMs(hlc), nowMs);
}

/** Returns the latest timestamp that a checkpoint may contain. */
export function latestStampMs({ clock, hasMembers }: Admission, takenAtMs: number): number {
  // Without running members, the limit is the present. With running members, it is the time of the checkpoint.
  //
  // Suppose that a checkpoint from 12:00 has a row that a fast clock dated 13:00, and the members deleted the row at
  // 12:30. In a restore at 14:00, the row would look newer than its deletion, and would come back. The limit of 12:00
  // prevents that. Any write that the members did accept is safe, because they can still supply it.
  const limitByStoreClockMs = hasMembers ? Math.min(takenAtMs, clock.nowMs) : clock.nowMs;
  // Convert the limit to this host's clock, so that a slow store clock does not reject correct timestamps.
  return limitByStoreClockMs + clock.behindMs;
}

/**
 * Returns the time of each node's first revocation. It ignores revocations written by a host that was already revoked
 * itself.
 */
export function revocationTimesByNode(revoked: readonly RevokedHost[]): Map<string, number> {
  const revokedAtMs = new Map<string, number>();
  for (const { node, atMs, by } of revoked.toSorted((a, b) => a.atMs - b.atMs))
    if (!revokedAtMs.has(node) && !revokedAtMs.has(by)) revokedAtMs.set(node, atMs);
  return revokedAtMs;
}

/** Returns a function that gives the reason for rejecting a checkpoint, or undefined to accept the checkpoint. */
export function rejectionCheck(admission: Admission): (manifest: Manifest) => string | undefined {
  const { revoked, ended: replacedAtMs } = admission;
  const revokedAtMs = revocationTimesByNode(revoked);
  return ({ generation, by, takenAtMs, hlc }) => {
    // This reserved number marks a checkpoint that an operator's restore has prepared, which is always accepted.
    if (generation === INITIAL_CHECKPOINT_GENERATION) return undefined;
    const hostRevokedAtMs = revokedAtMs.get(by.node) ?? Infinity;
    if (takenAtMs > hostRevokedAtMs) return `node ${by.node} took it after its revocation`;
    const caReplacedAtMs = replacedAtMs.get(by.authority ?? "") ?? Infinity;
    if (takenAtMs > caReplacedAtMs) return `node ${by.node} took it after its CA was replaced`;
    const newestTimestamp = BigInt(hlc);
    if (isFutureTimestamp(newestTimestamp, latestStampMs(admission, takenAtMs)))
      return "it has timestamps from the future";
    return undefined;
  };
}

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

/**
 * Finds the branches to restore. Revocations are rows, so a restore may learn of one only after downloading the
 * checkpoints. The caller therefore repeats the four numbered steps until an attempt succeeds.
 */
export class TrustedChainSearch {
  readonly #search: ChainSearch;
  readonly #options: GuardOptions;
  #facts: Admission;
  /**
   * The nodes that took a refused checkpoint. Their writes are ignored in all refused checkpoints. Suppose that A and B
   * were both excluded from the cluster, but kept replicating with each other. A's checkpoint then has B's writes too,
   * so ignoring only A's writes in that checkpoint would let B's writes through.
   */
  readonly #distrustedNodes = new Set<string>();
  /** Refused checkpoints that pass step 3, because the restore has no alternative to them. */
  readonly #toleratedIds = new Set<string>();
  #leftOut: readonly Chain[] = [];

  constructor(search: ChainSearch, options: GuardOptions) {
    this.#search = search;
    this.#options = options;
    this.#facts = { ...options, hasMembers: false };
  }

  /** Step 1: returns the chains to restore, or undefined if there are none left to try. */
  async next(): Promise<Branches | undefined> {
    const { findMembers } = this.#options;
    const proposed = await this.#search.next();
    // Running members can supply the data instead, so the rules are stricter if there are any. Looking for members can
    // take seconds, so do it only if the stricter rules would refuse a chain.
    const whyRefusedIfMembersRun = rejectionCheck({ ...this.#facts, hasMembers: true });
    const tips = proposed?.map(tipOf) ?? [];
    if (findMembers !== undefined && tips.some((tip) => whyRefusedIfMembersRun(tip) !== undefined))
      this.#facts = { ...this.#facts, hasMembers: await findMembers() };
    this.#leftOut = [];
    return proposed === undefined ? undefined : this.#replaceUntrusted(proposed);
  }

  async #replaceUntrusted(proposed: Branches): Promise<Branches | undefined> {
    const { hasInitialCheckpoint = false, say } = this.#options;
    const whyRefused = rejectionCheck(this.#facts);
    const untrusted = proposed.filter((chain) => whyRefused(tipOf(chain)) !== undefined);
    if (untrusted.length === 0) return proposed;

    const tips = untrusted.map(tipOf);
    const alternatives = await this.#findAlternatives(tips);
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

  /** Searches again for the newest trusted chains, and distrusts the author of each checkpoint that it skips. */
  async #findAlternatives(refused: readonly Manifest[]): Promise<Branches | undefined> {
    const whyRefused = rejectionCheck(this.#facts);
    const isRefused = (checkpoint: Manifest): boolean => whyRefused(checkpoint) !== undefined;
    for (const { by } of refused) this.#distrustedNodes.add(by.node);
    const chains = await this.#search.branchesExcludingTips((checkpoint) => {
      if (!isRefused(checkpoint)) return false;
      this.#distrustedNodes.add(checkpoint.by.node);
      return true;
    });
    // The search never skips a generation's initial checkpoint. If an earlier release chose that checkpoint, today's
    // rules may refuse it.
    const unavoidable = chains === undefined ? refused : chains.map(tipOf).filter(isRefused);
    for (const { id, by } of unavoidable) {
      this.#distrustedNodes.add(by.node);
      this.#toleratedIds.add(id);
    }
    return chains;
  }

  /**
   * Step 2: reads the revocations in one restored chain's database. Call it for each chain before merging the chains. A
   * host that learns of its revocation late records a later revocation time. A merge would keep only that later time,
   * so the checkpoints that the host took in between would look trusted.
   */
  readRevocationsFrom(databasePath: string): void {
    const found = revokedHostsIn(queryImage(databasePath, HOST_REVOCATIONS), this.#options.cluster);
    this.#facts = { ...this.#facts, revoked: [...this.#facts.revoked, ...found] };
  }

  /**
   * Step 3: throws if the revocations from step 2 make one of the restored chains untrusted. A chain that step 1
   * knowingly returned as a last resort passes.
   */
  assertStillTrusted(branches: Branches): void {
    const whyRefused = rejectionCheck(this.#facts);
    if (branches.map(tipOf).some((tip) => !this.#toleratedIds.has(tip.id) && whyRefused(tip) !== undefined))
      throw new TakenByRevokedHost("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /** Step 4, after a failed attempt: records any damage, so that step 1 avoids it. Rethrows unexpected errors. */
  ruleOutOrRethrow([chain]: Branches, thrown: unknown): void {
    if (thrown instanceof TakenByRevokedHost) return; // Step 2 has already recorded the revocation.
    this.#search.reject(tipOf(chain).id, thrown);
  }

  /** The chains that step 1 refused. Untrusted chains that step 1 returned as a last resort are not included. */
  get refused(): readonly Chain[] {
    return this.#leftOut;
  }

  get refusedIds(): string[] {
    return this.#leftOut.map((chain) => tipOf(chain).id);
  }

  /** Whether other members are running. Step 1 finds out only when needed, so rely on this only after a refusal. */
  get hasMembers(): boolean {
    return this.#facts.hasMembers;
  }

  /** The keys of the database rows that record the known revocations. */
  get revocations(): ReadonlySet<string> {
    const { cluster } = this.#options;
    return new Set(this.#revokedNodes().map((node) => ACCESS_RECORDS.revocation.key.of(hostId(cluster, node))));
  }

  /** Returns a filter that says whose writes may be rescued from a refused checkpoint. */
  trustedWritersIn({ takenAtMs }: Manifest): (writer: string, latestWrite: Hlc) => boolean {
    const excludedNodes = new Set([...this.#distrustedNodes, ...this.#revokedNodes()]);
    return (writer, latestWrite) => {
      if (excludedNodes.has(originNode(writer))) return false;
      const latestAllowedMs = latestStampMs(this.#facts, takenAtMs);
      return !isFutureTimestamp(latestWrite, latestAllowedMs);
    };
  }

  #revokedNodes(): string[] {
    return [...revocationTimesByNode(this.#facts.revoked).keys()];
  }
}
