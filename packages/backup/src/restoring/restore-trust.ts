/**
 * A restore must not bring in writes that the cluster's members would reject. It therefore refuses a checkpoint that
 * comes from a revoked host or a replaced CA, or that has timestamps in the future. A refused checkpoint is restored
 * only if there is no alternative. It also has other hosts' writes, though, and the restore may still rescue those.
 *
 * This class decides which checkpoints to refuse, and whose writes to rescue. Its answers can change during a restore,
 * because revocations are rows that become known only as checkpoints are downloaded.
 */
import { type Hlc, originNode } from "@patina/base";
import type { Manifest } from "@patina/checkpoint";
import { ACCESS_RECORDS, HOST_REVOCATIONS, queryImage } from "@patina/database";
import { hostId } from "@patina/security";
import {
  type Admission,
  isFutureTimestamp,
  latestStampMs,
  rejectionCheck,
  revokedHostsIn,
  revocationTimesByNode,
} from "./admission.js";

export class RestoreTrust {
  readonly #cluster: string;
  #facts: Admission;
  /**
   * The nodes that took a refused checkpoint. Their writes are ignored in all refused checkpoints. Suppose that A and B
   * were both excluded from the cluster, but kept replicating with each other. A's checkpoint then has B's writes too,
   * so ignoring only A's writes in that checkpoint would let B's writes through.
   */
  readonly #distrustedNodes = new Set<string>();
  readonly #toleratedCheckpointIds = new Set<string>();

  constructor(cluster: string, facts: Admission) {
    this.#cluster = cluster;
    this.#facts = facts;
  }

  /** Returns a function that says why a checkpoint is refused, if it is. The function ignores facts learned later. */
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

  /** Returns the keys of the rows that record the known revocations, so that the restore can preserve those rows. */
  revocationRowIds(): ReadonlySet<string> {
    return new Set(this.#revokedNodes().map((node) => ACCESS_RECORDS.revocation.key.of(hostId(this.#cluster, node))));
  }

  distrustAuthorOf(checkpoint: Manifest): void {
    this.#distrustedNodes.add(checkpoint.by.node);
  }

  /** Makes `allowsAll` accept these refused checkpoints, because the restore has no alternative to them. */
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

  /**
   * Returns a filter that says whose writes may be rescued from a refused checkpoint. A writer passes unless its node
   * is distrusted or revoked, or its latest write is dated in the future.
   */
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
