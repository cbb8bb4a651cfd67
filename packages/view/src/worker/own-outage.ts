/**
 * A worker is "cut off" while it reaches less than half of its region. Either the region has lost most of its hosts, or
 * this worker alone is isolated. This file tells these cases apart with the routers' help, and decides how the worker's
 * lookups label its own region.
 */
import { AS_MINORITY, type PlacedRegion } from "@patina/placement";
import type { Clock } from "../clock.js";
import type { LinkConfig } from "../config.js";
import type { BorrowedRegion } from "./borrowed-region.js";
import type { OwnRegion } from "./own-region.js";

/**
 * The labels that a lookup can put on the region:
 * - `contact: "lost"` makes clients prefer other regions.
 * - `minority` says that less than half of the region's agents are left.
 */
export type OutageLabels = Pick<PlacedRegion, "contact" | "minority">;

interface Timing {
  readonly clock: Clock;
  readonly linkConfig: LinkConfig;
}

export class OwnOutage {
  readonly #seenLocally: OwnRegion;
  readonly #seenByRouter: BorrowedRegion;
  readonly #timing: Timing;

  constructor(seenLocally: OwnRegion, seenByRouter: BorrowedRegion, timing: Timing) {
    this.#seenLocally = seenLocally;
    this.#seenByRouter = seenByRouter;
    this.#timing = timing;
  }

  /**
   * Returns the region's labels, or `{}` if clients should use the region as usual. A worker that is not cut off always
   * gets `{}` without a separate check, because `hasRollCall` is then false and `lostAtMs` is Infinity.
   */
  labels(hearsRouter: boolean): OutageLabels {
    const routerSeesIntactRegion = this.#seenByRouter.isCurrent;
    if (routerSeesIntactRegion) {
      // The fault is at this worker. If only gossip is blocked, the worker's proxies still reach the region's machines.
      const areAllPortsBlocked = this.#seenLocally.reachesNoPeer?.() === true;
      if (!areAllPortsBlocked) return {};
    } else {
      // Most hosts may really be down. If the routers list the surviving hosts, clients can keep using the survivors.
      const routersListSurvivors = this.#seenLocally.hasRollCall?.() === true;
      if (routersListSurvivors) return AS_MINORITY;
    }
    // Two cases remain: all ports are blocked, or nobody knows which hosts survive. If the worker cannot reach a router
    // either, the worker itself is probably isolated, so the region gets no label.
    if (!hearsRouter) return {};
    // The worker reaches a router but not its own region, so the region counts as lost after a delay.
    return this.#timing.clock.monotonicMs() >= this.lostAtMs ? { contact: "lost" } : {};
  }

  /** When the worker starts to treat its region as lost. Infinity while it is not cut off. */
  get lostAtMs(): number {
    return (this.#seenLocally.cutOffSinceMs?.() ?? Infinity) + this.#timing.linkConfig.lostAfterMs;
  }
}
