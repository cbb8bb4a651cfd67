/**
 * Decides, for `LostWriterRepair`, which of the versions (transactions) that this replica is waiting for are lost.
 *
 * Suppose that a peer sends version 9 without a row that version 12 has overwritten. The replica then _depends_ on
 * version 12, and is incomplete until that arrives. Each version has an _origin_, which names the node and the database
 * that wrote it. The version counts as lost if the member table no longer lists its origin, or if the origin's own node
 * cannot supply it.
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
  /** By origin, the version that was awaited when `checkWriter` found that the origin's own node cannot supply it. */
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
      // A finding of `checkWriter` applies only while the replica is still waiting for that same version.
      return isWriterGone || version === this.#unsupplied.get(origin);
    };
    return new Map(missingDependencies(this.#database).filter(([origin, version]) => isLost(origin, version)));
  }

  /** Whether a peer with these versions can send some of the lost ones after all. */
  isAnyOffered(peerHoldings: HoldingLookup): boolean {
    return [...this.find()].some(
      ([origin, version]) => version !== LEGACY_LOSS_MARKER && this.#hasFirstMissingVersion(peerHoldings, origin),
    );
  }

  /**
   * Checks whether a peer can supply the missing versions that its own node wrote. If not, it is running a different
   * database, so waiting is pointless even if the member table still lists that origin.
   *
   * The member table can stay wrong for ever. For example, a short-lived clone of the peer lists its own database
   * there, and only this replica receives that write. The real peer then never learns that it has to correct the table.
   */
  checkWriter(peer: NodeId, peerHoldings: HoldingLookup): void {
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
