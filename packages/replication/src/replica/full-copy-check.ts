/**
 * A replica that lacks some rows repairs itself by merging a peer's rows. This file decides whether that one peer had
 * all the missing rows.
 *
 * Rows go missing as follows. Host A writes a row in its transaction (version) 3, and host B overwrites the row in its
 * version 9. Peers keep only current rows, so from then on they send A's version 3 without the row. A replica that gets
 * A's version 3, but never B's version 9, lacks the row altogether.
 *
 * The replica cannot tell which rows it lacks. It can only check that the peer had every version that is here, and was
 * not itself waiting for a version such as B's 9.
 */
import { type Heads, withVersions, type Holdings, holdsUpTo, NO_HOLDING } from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import { appliedHoldings } from "./held.js";

interface PeerState {
  /** The versions that the peer had, for each writer (origin). */
  readonly holdings: Holdings;
  /** The versions that contain the rows omitted from the peer's other versions. In the example, B's version 9. */
  readonly dependencies: Heads;
}

export class FullCopyCheck {
  readonly #database: DatabasePort;
  /**
   * The versions that the peer must have had: those that this replica had before the merge. New writes keep arriving
   * during the merge, but they come with all their rows, so the peer does not need them.
   */
  #requiredVersions: Holdings | undefined;

  constructor(database: DatabasePort) {
    this.#database = database;
    this.#requiredVersions = appliedHoldings(database);
  }

  /** Discards `#requiredVersions`, because versions with omitted rows have arrived, and the peer needs those too. */
  noteMoreRowsOmitted(): void {
    this.#requiredVersions = undefined;
  }

  /** Sets `#requiredVersions` to this replica's current versions, if it was discarded. */
  beforeMerge(): void {
    this.#requiredVersions ??= appliedHoldings(this.#database);
  }

  /** Call it after merging the peer's rows. */
  peerHadAllMissingRows(peer: PeerState): boolean {
    if (!this.#lackedNoRows(peer)) return false;
    // If `#requiredVersions` was discarded during the merge, require every version that is here now.
    const ourVersions = this.#requiredVersions ?? appliedHoldings(this.#database);
    return !hasVersionsBeyond(ourVersions, peer.holdings);
  }

  /** Whether the peer had received every version that it depends on. */
  #lackedNoRows({ holdings, dependencies }: PeerState): boolean {
    return [...dependencies].every(([origin, version]) => {
      // The peer may lack a version because its database rejected it. Excuse the versions that were rejected here too.
      const rejectedHere = this.#database.quarantinedIn(origin);
      const heldOrExcused = withVersions(holdings.get(origin) ?? NO_HOLDING, rejectedHere);
      return holdsUpTo(heldOrExcused, version);
    });
  }
}
