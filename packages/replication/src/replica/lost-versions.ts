/**
 * Decides, for `LostWriterRepair`, which missing dependencies count as lost. A dependency is a version (transaction)
 * that this replica needs, because a peer omitted rows that the version had overwritten. It is lost if its origin, the
 * database that wrote it, has left the member table, or if that origin's own node turns out not to have it.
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
  /** By origin, the latest dependency that the origin's own node could not supply. */
  readonly #unsupplied = new Map<OriginId, number>();

  constructor(database: DatabasePort) {
    this.#database = database;
  }

  /** Lists each origin with lost versions, and the latest version that is needed from it. */
  find(): Heads {
    const { members } = this.#database;
    if (this.#database.isComplete) return new Map();
    // A member that has just joined lists only itself in its member table, so every other writer would look lost.
    if (members.roster().length + members.evicted().length <= 1) return new Map();
    const memberOrigins = new Set(members.copies());
    const isLost = (origin: OriginId, version: number): boolean => {
      if (version === LEGACY_LOSS_MARKER) return true;
      return !memberOrigins.has(origin) || version === this.#unsupplied.get(origin);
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
   * For example, an interrupted merge may have brought the member row of a clone that was then lost. No other member
   * has that row, so the original never learns that it has to replace it.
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
    return holds(peerHoldings.get(origin), gaplessHead(this.#database.held.get(origin)) + 1);
  }
}
