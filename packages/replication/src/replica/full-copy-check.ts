/**
 * A replica that lacks some rows repairs itself by merging a peer's rows. This decides whether that peer had them all.
 *
 * Rows go missing like this: transaction (version) 3 of host A writes a row, and version 9 of host B overwrites it. A's
 * version is then sent without that row, so a replica that never gets B's version never gets the row.
 */
import { type Heads, withVersions, type Holdings, holdsUpTo, NO_HOLDING } from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import { appliedIn } from "./held.js";

interface PeerState {
  /** The versions that the peer had, for each writer (origin). */
  readonly holdings: Holdings;
  /** The versions that the peer needs in order to have all its rows. In the example, those are B's versions up to 9. */
  readonly dependencies: Heads;
}

export class FullCopyCheck {
  readonly #database: DatabasePort;
  /**
   * Our versions as of some time before the merge. The peer is compared with this list rather than the current one,
   * because new writes keep arriving during a merge, and those have all their rows. Undefined if the list is outdated.
   */
  #requiredVersions: Holdings | undefined;

  constructor(database: DatabasePort) {
    this.#database = database;
    this.#requiredVersions = appliedIn(database);
  }

  /** Discards the list, because more versions have arrived that may omit rows. The peer must have those too. */
  noteMoreRowsOmitted(): void {
    this.#requiredVersions = undefined;
  }

  /** Takes a new list if the last one was discarded. */
  beforeMerge(): void {
    this.#requiredVersions ??= appliedIn(this.#database);
  }

  /** Any of our versions may have omitted rows, so the peer must have had every one, and lacked no rows itself. */
  passes(peer: PeerState): boolean {
    if (!this.#lackedNoRows(peer)) return false;
    // If the list was discarded during the merge, require everything that we have now.
    const ourVersions = this.#requiredVersions ?? appliedIn(this.#database);
    return !hasVersionsBeyond(ourVersions, peer.holdings);
  }

  /** Whether the peer had received every version that it depends on. */
  #lackedNoRows({ holdings, dependencies }: PeerState): boolean {
    return [...dependencies].every(([origin, version]) => {
      // A version that a database rejects leaves a gap in its `holdings`. Ignore the gap if we rejected it as well.
      const rejectedHere = this.#database.quarantinedIn(origin);
      const heldOrExcused = withVersions(holdings.get(origin) ?? NO_HOLDING, rejectedHere);
      return holdsUpTo(heldOrExcused, version);
    });
  }
}
