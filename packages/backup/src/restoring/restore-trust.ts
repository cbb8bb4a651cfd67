/**
 * Collects what one restore learns about whom it can trust. The rules in `admission.ts` refuse a checkpoint if it comes
 * from a revoked host or a replaced CA, or has timestamps in the future. This class holds the facts for those rules.
 */
import { type Hlc, originNode } from "@patina/base";
import type { Manifest } from "@patina/checkpoint";
import { ACCESS_RECORDS, HOST_REVOCATIONS, queryImage } from "@patina/database";
import { hostId } from "@patina/security";
import { type Admission, isAhead, latestStampMs, rejectionCheck, revokedHostsIn, revokedSince } from "./admission.js";

export class RestoreTrust {
  readonly #cluster: string;
  #facts: Admission;
  /**
   * Every node that took a refused checkpoint. If A and B were excluded together, A's checkpoint may have B's writes,
   * so ignoring only the writes of a checkpoint's own author would not be enough.
   */
  readonly #distrustedNodes = new Set<string>();
  readonly #toleratedCheckpointIds = new Set<string>();

  constructor(cluster: string, facts: Admission) {
    this.#cluster = cluster;
    this.#facts = facts;
  }

  /** Returns a function that gives the reason for refusing a checkpoint, or undefined to accept it. */
  currentCheck(): (checkpoint: Manifest) => string | undefined {
    return rejectionCheck(this.#facts);
  }

  /** Whether other members are known to be running, which makes the limit on timestamps stricter. */
  get hasMembers(): boolean {
    return this.#facts.hasMembers;
  }

  set hasMembers(hasMembers: boolean) {
    this.#facts = { ...this.#facts, hasMembers };
  }

  wouldRefuseIfMembersRun(checkpoints: readonly Manifest[]): boolean {
    const whyRefused = rejectionCheck({ ...this.#facts, hasMembers: true });
    return checkpoints.some((checkpoint) => whyRefused(checkpoint) !== undefined);
  }

  /** Learns of the revoked hosts that a restored database lists. */
  readRevocations(databasePath: string): void {
    const found = revokedHostsIn(queryImage(databasePath, HOST_REVOCATIONS), this.#cluster);
    this.#facts = { ...this.#facts, revoked: [...this.#facts.revoked, ...found] };
  }

  /** The keys of the database rows that record the known revocations. */
  revocationRowIds(): ReadonlySet<string> {
    return new Set(this.#revokedNodes().map((node) => ACCESS_RECORDS.revocation.key.of(hostId(this.#cluster, node))));
  }

  distrustAuthorOf(checkpoint: Manifest): void {
    this.#distrustedNodes.add(checkpoint.by.node);
  }

  /** Lets checkpoints that break the rules pass `allowsAll`, because the restore cannot avoid them. */
  tolerate(checkpoints: readonly Manifest[]): void {
    for (const checkpoint of checkpoints) {
      this.distrustAuthorOf(checkpoint);
      this.#toleratedCheckpointIds.add(checkpoint.id);
    }
  }

  allowsAll(checkpoints: readonly Manifest[]): boolean {
    const whyRefused = this.currentCheck();
    return checkpoints.every((it) => this.#toleratedCheckpointIds.has(it.id) || whyRefused(it) === undefined);
  }

  /** A refused checkpoint also has other members' writes. Returns a filter for the writers that are still trusted. */
  trustedWritersIn({ takenAtMs }: Manifest): (writer: string, latestWrite: Hlc) => boolean {
    const excludedNodes = new Set([...this.#distrustedNodes, ...this.#revokedNodes()]);
    return (writer, latestWrite) => {
      if (excludedNodes.has(originNode(writer))) return false;
      const latestAllowedMs = latestStampMs(this.#facts, takenAtMs);
      return !isAhead(latestWrite, latestAllowedMs);
    };
  }

  #revokedNodes(): string[] {
    return [...revokedSince(this.#facts.revoked).keys()];
  }
}
