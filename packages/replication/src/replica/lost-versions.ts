/**
 * Decides which of the versions (transactions) that this replica is waiting for will never arrive.
 *
 * Suppose that a peer sends version 9 without a row that version 12 has overwritten. The replica then depends on
 * version 12, and is incomplete until 12 arrives. Each version has an origin, which names the node and the database
 * that wrote it. Version 12 counts as lost in either of two cases:
 *
 * - The member table no longer lists its origin.
 * - The node that wrote it cannot supply it (`markLostIfWriterLacks`).
 */
import {
  gaplessHead,
  type Heads,
  type HoldingLookup,
  holds,
  type NodeId,
  type OriginId,
  originNode,
  VERSION_MAX,
} from "@patina/base";
import type { DatabasePort } from "../ports.js";
import { missingDependencies } from "./held.js";

/** Release 0.1.0 records a loss as a dependency on this version, which no peer can ever supply. */
const LEGACY_LOSS_MARKER = VERSION_MAX;

export class LostVersions {
  readonly #database: DatabasePort;
  /** For each origin whose own node could not supply it, the version that this replica was waiting for at the time. */
  readonly #unsupplied = new Map<OriginId, number>();

  constructor(database: DatabasePort) {
    this.#database = database;
  }

  /** Lists each origin with lost versions, and the latest version that is needed from it. */
  find(): Heads {
    const { members } = this.#database;
    if (this.#database.isComplete) return new Map();
    // A member that has just joined lists only itself in its member table, so every other writer would look lost.
    const knownNodeCount = members.roster().length + members.evicted().length;
    if (knownNodeCount <= 1) return new Map();
    const memberOrigins = new Set(members.copies()); // The origin of each current member's database.
    const isLost = (origin: OriginId, version: number): boolean => {
      if (version === LEGACY_LOSS_MARKER) return true;
      const isWriterGone = !memberOrigins.has(origin);
      // An entry of `#unsupplied` is outdated if this replica now waits for a different version.
      return isWriterGone || version === this.#unsupplied.get(origin);
    };
    return new Map(missingDependencies(this.#database).filter(([origin, version]) => isLost(origin, version)));
  }

  /** Whether a peer can send some of the lost versions after all. `peerHoldings` lists the peer's versions. */
  isAnyOffered(peerHoldings: HoldingLookup): boolean {
    return [...this.find()].some(
      ([origin, version]) => version !== LEGACY_LOSS_MARKER && this.#hasFirstMissingVersion(peerHoldings, origin),
    );
  }

  /**
   * Counts an awaited version as lost if it was written under the peer's node id, but the peer cannot supply it. The
   * peer must then be running a different database.
   *
   * The member table may never show this loss. Suppose that a short-lived clone of the peer enters its own origin in
   * the table, and only this replica receives the entry. The real peer never sees the entry, and so never corrects it.
   */
  markLostIfWriterLacks(peer: NodeId, peerHoldings: HoldingLookup): void {
    if (this.#database.isComplete) return this.#unsupplied.clear();
    for (const [origin, version] of missingDependencies(this.#database)) {
      if (originNode(origin) !== peer) continue;
      if (this.#hasFirstMissingVersion(peerHoldings, origin)) this.#unsupplied.delete(origin);
      else this.#unsupplied.set(origin, version);
    }
  }

  #hasFirstMissingVersion(peerHoldings: HoldingLookup, origin: OriginId): boolean {
    const firstMissingVersion = gaplessHead(this.#database.held.get(origin)) + 1; // With 1-4 and 9 here, this is 5.
    return holds(peerHoldings.get(origin), firstMissingVersion);
  }
}
