/**
 * Keeps a watch from going back in time after a failover. Suppose that agent A reports that a machine was deleted, and
 * then fails. Agent B has been partitioned for a minute, so its endpoint list would bring that machine back.
 *
 * A list from another agent is therefore withheld if its data is clearly older than the last accepted list, by more
 * than the margin `YOUNGER_BY_MS`:
 * - If the older list never changes, its agent is probably isolated, and the list stays withheld.
 * - If it does change, its agent may be the only survivor, so the list is accepted after `KEEP_NEWER_MS`.
 */
import { isCurrent, YOUNGER_BY_MS } from "./gaps.js";
import type { Placement } from "./placement.js";

export const KEEP_NEWER_MS = 60_000;

export class OlderListFilter {
  /** `dataAsOfMs` is the time up to which the placement's freshest region had every change. */
  #accepted: { readonly placement: Placement; readonly url: string; readonly dataAsOfMs: number } | undefined;
  /** Set while older lists are being withheld. */
  #withheld: { readonly url: string; readonly firstListJson: string; readonly sinceMs: number } | undefined;

  get lastAccepted(): Placement | undefined {
    return this.#accepted?.placement;
  }

  /**
   * Accepts a placement (an app's regions and endpoint list) that came from `url` at `arrivedMs`, or returns false if
   * it must be withheld.
   */
  tryAccept(placement: Placement, url: string, arrivedMs: number, nowMs: number): boolean {
    const dataAsOfMs = nowMs - ageOfFreshestRegionMs(placement, nowMs - arrivedMs);
    const accepted = this.#accepted;
    const isOtherAgent = accepted !== undefined && accepted.url !== url;
    const isClearlyOlder = isOtherAgent && dataAsOfMs < accepted.dataAsOfMs - YOUNGER_BY_MS;
    if (isClearlyOlder && this.#withholds(placement, url, nowMs)) return false;
    this.#accepted = { placement, url, dataAsOfMs };
    this.#withheld = undefined;
    return true;
  }

  #withholds({ endpoints }: Placement, url: string, nowMs: number): boolean {
    const listJson = JSON.stringify(endpoints);
    // A further failover does not restart the waiting time.
    const sinceMs = this.#withheld?.sinceMs ?? nowMs;
    if (this.#withheld?.url !== url) this.#withheld = { url, firstListJson: listJson, sinceMs };
    const isUnchanged = listJson === this.#withheld.firstListJson;
    return isUnchanged || nowMs < sinceMs + KEEP_NEWER_MS;
  }
}

/** `elapsedMs` has passed since the agent stated the ages. A region that is neither stale nor expired counts as 0. */
function ageOfFreshestRegionMs({ regions }: Placement, elapsedMs: number): number {
  const ages = regions.map((region) => (isCurrent(region) ? 0 : region.ageMs + elapsedMs));
  return ages.length === 0 ? 0 : Math.min(...ages);
}
