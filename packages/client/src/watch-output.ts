/**
 * Chooses which placements (an app's regions and endpoint list) a watch yields to the application. Normally it yields
 * all of them, but a failover must not lead back to older data. For example, agent A reports that a machine was
 * deleted, and fails. The list of agent B, which has been partitioned for a minute, would bring that machine back.
 */
import { estimatedAgeMs, type ListAge } from "./list-age.js";
import { OlderListFilter } from "./older-lists.js";
import type { Placement } from "./placement.js";
import type { WatchedPlacement } from "./watched-placement.js";

export class WatchOutput {
  /** Holds the `latest` placement, and its `arrival`: which agent sent it, and when. */
  readonly #received: WatchedPlacement;
  /** Tells the application how far out of date its list may be, if it has asked for that. */
  readonly #ageTracker: ListAge | undefined;
  /** Rejects another agent's list if its data is clearly older than the last accepted list's. */
  readonly #olderLists = new OlderListFilter();

  constructor(received: WatchedPlacement, ageTracker: ListAge | undefined) {
    this.#received = received;
    this.#ageTracker = ageTracker;
  }

  /**
   * Call it after every batch of events from the agent at `url`. A keep-alive brings no new placements, but still
   * confirms that the latest list is current.
   */
  choose(newPlacements: Placement[], url: string, reportedAgeMs: number | undefined): Placement[] {
    const { latest, arrival } = this.#received;
    const nowMs = performance.now();
    if (latest?.endpoints === undefined) return newPlacements; // There is no list that could be outdated.
    if (arrival?.url !== url) return []; // After a failover, the new agent cannot confirm a list that it never sent.

    const wasAlreadyYielded = latest === this.#olderLists.lastAccepted;
    const isAccepted = this.#olderLists.tryAccept(latest, url, arrival.atMs, nowMs);
    if (!isAccepted) return [];
    this.#ageTracker?.set(reportedAgeMs ?? estimatedAgeMs(latest, nowMs - arrival.atMs));

    if (newPlacements.length > 0) return newPlacements;
    // After a wait, the filter can accept a list that it first rejected, because agent B may be the only one left.
    return wasAlreadyYielded ? [] : [latest];
  }
}
