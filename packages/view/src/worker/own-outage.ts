/**
 * Decides whether a worker that is "cut off", because it reaches less than half of its region, should still send its
 * clients to that region. The routers see the region from outside, and help to tell these cases apart:
 *
 *   the region is intact, and only this worker's gossip is blocked     use the region as usual
 *   the region is intact, but this worker reaches it on no port        `lost`, unless the app has a machine on this worker
 *   most hosts seem to be down, and the routers list the survivors     `minority`
 *   most hosts seem to be down, and the survivors are unknown          `lost`
 *
 * The label `lost` applies only after `lostAfterMs`, and only while the worker reaches a router.
 */
import { AS_MINORITY, type PlacedRegion } from "@patina/placement";
import type { Clock } from "../clock.ts";
import type { LinkConfig } from "../config.ts";
import type { BorrowedRegion } from "./borrowed-region.ts";
import type { OwnRegion } from "./own-region.ts";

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
   * gets `{}` without a separate check, because `hasRollCall` is then false and `lostAtMs` is Infinity. `here` is
   * the app's entry for the region.
   */
  labels(hearsRouter: boolean, here?: PlacedRegion): OutageLabels {
    const routerSeesIntactRegion = this.#seenByRouter.canBorrow;
    if (routerSeesIntactRegion) {
      // If only gossip is blocked, the worker's proxies still reach the region's machines.
      const areAllPortsBlocked = this.#seenLocally.reachesNoPeer?.() === true;
      const usesOwnMachines = here?.out?.unreached !== undefined;
      if (!areAllPortsBlocked || usesOwnMachines) return {};
    } else {
      const routersListSurvivors = this.#seenLocally.hasRollCall?.() === true;
      if (routersListSurvivors) return AS_MINORITY;
    }
    // The two `lost` cases remain. But a worker that reaches no router either is probably isolated from everything, so
    // other regions would serve its clients no better.
    if (!hearsRouter) return {};
    return this.#timing.clock.monotonicMs() >= this.lostAtMs ? { contact: "lost" } : {};
  }

  /** When the worker starts to treat its region as lost. Infinity while it is not cut off. */
  get lostAtMs(): number {
    return (this.#seenLocally.cutOffSinceMs?.() ?? Infinity) + this.#timing.linkConfig.lostAfterMs;
  }
}
