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

/** `contact: "lost"` makes clients prefer other regions. `minority` says that under half of the agents are left. */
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
   * Returns `{}` if clients should use the region as usual. That is always so while the worker is not cut off, because
   * `hasRollCall` is then false, and `lostAtMs` is never reached.
   */
  labels(hearsRouter: boolean): OutageLabels {
    const routerSeesIntactRegion = this.#seenByRouter.isCurrent;
    if (routerSeesIntactRegion) {
      // The fault is at this host. If only its gossip is blocked, its proxies can still use the region's machines.
      const areAllPortsBlocked = this.#seenLocally.reachesNoPeer?.() === true;
      if (!areAllPortsBlocked) return {};
    } else {
      // Most hosts may really be down. If the routers say which ones still run, clients can keep using those.
      const routersListSurvivors = this.#seenLocally.hasRollCall?.() === true;
      if (routersListSurvivors) return AS_MINORITY;
    }
    // A worker that reaches no router either is probably isolated itself, so it does not blame its region.
    if (!hearsRouter) return {};
    // Either all ports are blocked, or nobody knows which hosts still run. After a delay, the region counts as lost.
    return this.#timing.clock.monotonicMs() >= this.lostAtMs ? { contact: "lost" } : {};
  }

  /** When the worker starts to treat its region as lost. Infinity while it is not cut off. */
  get lostAtMs(): number {
    return (this.#seenLocally.cutOffSinceMs?.() ?? Infinity) + this.#timing.linkConfig.lostAfterMs;
  }
}
