/**
 * Detects that a replica has missed a deletion which a peer has forgotten, meaning that the peer has purged its
 * tombstone. Such a replica is outdated: it may still have the deleted row, and only merging the peer's snapshot can
 * remove it (see `merge.ts`). Peers announce what they have purged before each response, and this file collects those
 * announcements.
 */
import { type PurgeRecord, gaplessHead, type Heads, type Hlc, type HoldingLookup, type NodeId } from "@patina/base";
import type { Frame } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";

/**
 * Each writer (origin) numbers its transactions as versions, and `heads` has its latest version with a purged
 * tombstone. The other fields, which `onFrame` describes, are optional, because earlier releases do not send them.
 */
export type PurgeAnnouncement = Pick<PurgeRecord, "heads"> & Partial<PurgeRecord>;

/**
 * Whether a replica with these holdings lacks a version whose tombstones another replica has purged. Versions that the
 * replica has itself recorded as purged do not count as lacking.
 */
export function isOutdated(holdings: HoldingLookup, purgedByReplica: Heads, purgedByOther: Heads): boolean {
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
    if (frame.kind === "horizon") return void this.#horizons.set(from, frame.stamp);
    const { heads } = frame;
    const horizon = this.#horizons.get(from);
    const announcement = this.#announced.get(from);
    if (frame.kind === "settled") {
      if (announcement !== undefined) this.#announced.set(from, { ...announcement, settled: heads });
      return;
    }
    this.#announced.set(from, horizon === undefined ? { heads } : { heads, horizon });
    if (isOutdated(this.#database.held, this.#database.deletions.forgotten(), heads)) this.#outdatingPeers.add(from);
  }

  /** Whether the peer's current response omits deletions that are missing here. If so, its changes must be ignored. */
  outdates(peer: NodeId): boolean {
    return this.#outdatingPeers.has(peer);
  }

  /** Returns and clears the peer's announcement, at the end of its response. */
  take(peer: NodeId): PurgeAnnouncement | undefined {
    const announced = this.#announced.get(peer);
    for (const each of [this.#horizons, this.#announced, this.#outdatingPeers]) each.delete(peer);
    return announced;
  }
}
