/**
 * Detects that this replica has missed a deletion which a peer can no longer send.
 *
 * Suppose that this host is offline for days. Meanwhile, version 8 deletes a row, and the peers later purge its
 * tombstone. Fetching version 8 now would leave the row in place. This replica is then outdated, and only a comparison
 * with all of a peer's rows can remove the row (see `merge.ts`).
 *
 * A peer therefore begins each response to a request for data by announcing how far it has purged. This file builds
 * those frames, and keeps the received ones until the response ends.
 */
import { gaplessHead, type Heads, type Hlc, type HoldingLookup, type NodeId, type PurgeRecord } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { DatabasePort } from "../ports.ts";

/**
 * `heads` has each origin's latest version with a purged tombstone. The other fields, which `onFrame` describes, are
 * optional, because they arrive in other frames, and `settled` only with a snapshot.
 */
export type PurgeAnnouncement = Pick<PurgeRecord, "heads"> & Partial<PurgeRecord>;

/**
 * Whether a replica with these holdings lacks a version whose tombstones another replica has purged. Versions that the
 * replica has itself recorded as purged do not count as lacking.
 */
export function hasMissedPurgedDeletions(
  holdings: HoldingLookup,
  purgedByReplica: Heads,
  purgedByOther: Heads,
): boolean {
  for (const [origin, version] of purgedByOther) {
    const heldUpTo = gaplessHead(holdings.get(origin));
    const purgedUpTo = purgedByReplica.get(origin) ?? 0;
    if (version > Math.max(heldUpTo, purgedUpTo)) return true;
  }
  return false;
}

/** The frames that announce each writer's latest purged version, and the latest timestamp of a purged tombstone. */
export function purgeFrames(purged: Heads, horizon: Hlc): Frame[] {
  // `applied` and `copy` are unused, but remain part of the encoding.
  return [
    { kind: "horizon", stamp: horizon, applied: new Map() },
    { kind: "forgotten", heads: purged, copy: undefined },
  ];
}

/** What each peer has announced for the response that it is currently sending. */
export class PurgeAnnouncements {
  readonly #database: DatabasePort;
  /** The latest timestamp among each peer's purged tombstones. */
  readonly #horizons = new Map<NodeId, Hlc>();
  readonly #announced = new Map<NodeId, PurgeAnnouncement>();
  /** The peers whose announcement shows that this replica is outdated. */
  readonly #outdatingPeers = new Set<NodeId>();

  constructor(database: DatabasePort) {
    this.#database = database;
  }

  /**
   * Collects an announcement, which arrives in up to three frames: `horizon`, then `forgotten` with the purged
   * versions, then `settled` with the versions that the peer held in full when it purged. Throws `store-failed`.
   */
  onFrame(from: NodeId, frame: Extract<Frame, { kind: "horizon" | "forgotten" | "settled" }>): void {
    if (frame.kind === "horizon") this.#horizons.set(from, frame.stamp);
    else if (frame.kind === "settled") this.#addSettledVersions(from, frame.heads);
    else this.#recordPurgedVersions(from, frame.heads);
  }

  #recordPurgedVersions(peer: NodeId, purgedByPeer: Heads): void {
    const horizon = this.#horizons.get(peer);
    this.#announced.set(peer, horizon === undefined ? { heads: purgedByPeer } : { heads: purgedByPeer, horizon });
    const { held: versionsHere, deletions } = this.#database;
    const purgedHere = deletions.latestPurgedVersions();
    if (hasMissedPurgedDeletions(versionsHere, purgedHere, purgedByPeer)) this.#outdatingPeers.add(peer);
  }

  #addSettledVersions(peer: NodeId, settled: Heads): void {
    const announcement = this.#announced.get(peer);
    if (announcement !== undefined) this.#announced.set(peer, { ...announcement, settled });
  }

  /** Whether the peer's current response omits deletions that are missing here. If so, its changes must be ignored. */
  revealsMissedDeletions(peer: NodeId): boolean {
    return this.#outdatingPeers.has(peer);
  }

  /** Returns and clears the peer's announcement, at the end of its response. */
  take(peer: NodeId): PurgeAnnouncement | undefined {
    const announced = this.#announced.get(peer);
    for (const each of [this.#horizons, this.#announced, this.#outdatingPeers]) each.delete(peer);
    return announced;
  }
}
