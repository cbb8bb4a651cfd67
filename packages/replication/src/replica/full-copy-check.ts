/**
 * Decides whether merging one peer's snapshot has brought every row that may be missing here.
 *
 * Rows go missing because peers send old transactions (versions) without the rows that were overwritten since. Any of
 * our versions may have arrived like that. The peer must therefore have had all of them, and lacked no rows itself.
 */
import { type Heads, withVersions, type Holdings, holdsUpTo, NO_HOLDING } from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import { appliedIn } from "./held.js";

interface PeerState {
  /** The versions that the peer had, for each writer (origin). */
  readonly holdings: Holdings;
  /** For each writer, the version that the peer had to reach in order to lack no rows. */
  readonly dependencies: Heads;
}

export class FullCopyCheck {
  readonly #database: DatabasePort;
  /** A saved list of our versions, which the peer must have had. Undefined while it needs to be read again. */
  #requiredVersions: Holdings | undefined;

  constructor(database: DatabasePort) {
    this.#database = database;
    this.#requiredVersions = appliedIn(database);
  }

  /** More versions have arrived that may omit rows, so the saved list is too short. */
  noteMoreRowsOmitted(): void {
    this.#requiredVersions = undefined;
  }

  /** Saves the list, so that versions which arrive whole during the merge are not required of the peer. */
  beforeMerge(): void {
    this.#requiredVersions ??= appliedIn(this.#database);
  }

  passes(peer: PeerState): boolean {
    if (!this.#lackedNoRows(peer)) return false;
    const ourVersions = this.#requiredVersions ?? appliedIn(this.#database);
    return !hasVersionsBeyond(ourVersions, peer.holdings);
  }

  #lackedNoRows({ holdings, dependencies }: PeerState): boolean {
    return [...dependencies].every(([origin, version]) => {
      // A peer does not list versions that its database has rejected. Excuse those that ours has rejected too.
      const rejectedHere = this.#database.quarantinedIn(origin);
      const heldOrExcused = withVersions(holdings.get(origin) ?? NO_HOLDING, rejectedHere);
      return holdsUpTo(heldOrExcused, version);
    });
  }
}
