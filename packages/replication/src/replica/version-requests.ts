/**
 * Builds the `want` frames with which `Reconciliation` requests missing versions (transactions) from a peer. Versions
 * that are already on their way are left out. For example, if a writer's versions 10-20 are missing, 18-20 are buffered
 * in the inbox and 10-12 have been requested, the frame asks for 13-17.
 */
import { type Holdings, type NodeId, type Now, type OriginId, Ranges, VERSION_MAX } from "@patina/base";
import { type AntiEntropy, type Inbox, versionsToRequest, type OriginRanges } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { EarlyChanges } from "./early-changes.js";
import type { ReplicaEffect } from "./replica-effect.js";

export class VersionRequests {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #inbox: Inbox;
  /** Knows the writers whose timestamps are too far ahead for their changes to be applied. */
  readonly #early: EarlyChanges;
  /** Remembers the outstanding requests. */
  readonly #antiEntropy: AntiEntropy;

  constructor(
    database: DatabasePort,
    config: AgentConfig,
    inbox: Inbox,
    early: EarlyChanges,
    antiEntropy: AntiEntropy,
  ) {
    this.#database = database;
    this.#config = config;
    this.#inbox = inbox;
    this.#early = early;
    this.#antiEntropy = antiEntropy;
  }

  /** The versions that the peer holds, and that are neither here nor on their way. */
  findGaps(peer: NodeId, peerHoldings: Holdings, now: Now): readonly OriginRanges[] {
    return versionsToRequest(this.#database.held, peerHoldings, this.#config.gossip.wantVersionsMax, (origin) =>
      this.#excludedVersions(peer, origin, now),
    );
  }

  request(peer: NodeId, gaps: readonly OriginRanges[], now: Now, timeoutMs: number): ReplicaEffect[] {
    // A database that cannot write requests nothing, or peers would resend the same growing backlog in every round.
    if (this.#database.refusesWrites === true) return [];
    const { wantVersionsMax, spansMax } = this.#config.gossip;
    const wants: OriginRanges[] = [];
    let versionsLeft = wantVersionsMax;
    for (const { origin, versions } of gaps) {
      if (origin === this.#database.origin) continue;
      const missing = versions.subtract(this.#excludedVersions(peer, origin, now));
      const withinLimits = missing.take(versionsLeft).takeSpans(spansMax);
      if (withinLimits.isEmpty) continue;
      wants.push({ origin, versions: withinLimits });
      versionsLeft -= withinLimits.size;
    }
    if (wants.length === 0) return [];
    this.#antiEntropy.noteRequested(peer, wants, now, timeoutMs);
    return [{ kind: "frame", to: peer, frame: { kind: "want", wants } }];
  }

  /**
   * The versions not to request from this peer: those that are buffered or already requested, and all versions of a
   * writer whose timestamps are too far ahead. They are excluded before the size limit of a request is applied, because
   * they could otherwise fill every request, and the real gap would never close.
   */
  #excludedVersions(peer: NodeId, origin: OriginId, now: Now): Ranges {
    if (this.#early.isBlocked(origin)) return Ranges.of(1, VERSION_MAX);
    return this.#inbox.bufferedVersions(origin).union(this.#antiEntropy.expectedVersions(origin, now, peer));
  }
}
