/**
 * Decides, for `Publisher`, whether this agent should publish its region's apps to the routers. There is no vote: every
 * agent sorts the running members by rendezvous hash, and so computes the same order. The agents that are unfit to
 * publish come last, so one of them is first only if all are unfit.
 *
 * - The first agent publishes if it can reach half of the region's members (`voters`), or if the fleet has no routers.
 * - If there are routers, every other agent watches the publisher's heartbeats at a router, and so does a first agent
 *   that reaches too few members. If the heartbeats stop, for example because the publisher's certificate has expired,
 *   `PublisherFailover` lets a watching agent stand in.
 */
import { isUpFor, type Now, rendezvous } from "@patina/base";
import type { PublisherConfig } from "./config.ts";
import type { PublisherFailover } from "./publisher-failover.ts";
import { seesHalf } from "./quorum.ts";
import type { RegionView } from "./region-view.ts";

/**
 * An unfit agent checks the heartbeat at least as often as the agent at this place. If no reports get through, every
 * stuck agent takes itself for the last, and in a large region none of them would check for minutes.
 */
const UNFIT_PLACE_MAX = 3;

/** The one rule of fitness. An agent ranks itself by the result, and reports the result to its peers. */
export function isFitToPublish({ mayPublish, isImpaired, definition }: RegionView): boolean {
  return mayPublish && isImpaired !== true && definition !== undefined;
}

interface Situation {
  readonly isPublishing: boolean;
  readonly hasRouters: boolean;
  readonly appCount: number;
}

interface Decision {
  readonly isElected: boolean;
  /** The caller must ask a router for the region's last heartbeat. */
  readonly isHeartbeatCheckDue: boolean;
}

export class Election {
  readonly #view: RegionView;
  readonly #config: PublisherConfig;
  readonly #failover: PublisherFailover;
  /** Whether the last decision chose this agent as the first in the order, rather than as a stand-in for another. */
  #wasFirst = false;
  #wasFit = true;

  constructor(view: RegionView, config: PublisherConfig, failover: PublisherFailover) {
    this.#view = view;
    this.#config = config;
    this.#failover = failover;
  }

  decide({ isPublishing, hasRouters, appCount }: Situation, now: Now): Decision {
    const isFit = isFitToPublish(this.#view);
    // A stand-in that becomes unfit must let the heartbeat grow old, or no fit agent would have a reason to step in.
    if (this.#wasFit && !isFit) this.#failover.reset();
    this.#wasFit = isFit;
    const runningNodes = this.#inOrder(isFit);
    const position = runningNodes.indexOf(this.#view.nodeId);
    const isFirst = position === 0;
    // Unfit members count towards the half, because reaching them shows just as well that this agent is not isolated.
    // In a region of two, a displaced agent alone would make up half. Its heartbeats list only itself, so they could
    // keep the routers from finding the healthy agents.
    const reachesHalf = this.#view.isContested !== true && seesHalf(this.#view.voters(), new Set(runningNodes));
    if (!hasRouters || (isFirst && reachesHalf)) {
      this.#failover.reset();
      this.#wasFirst = isFirst;
      return { isElected: isFirst, isHeartbeatCheckDue: false };
    }
    // A new first agent must examine every app before it publishes, which is slow in a large region. To avoid a gap,
    // `standInUntilReplaced` keeps the previous publisher going as a stand-in until the new one has sent a heartbeat.
    const wasOvertaken = isPublishing && isFit && this.#wasFirst && reachesHalf;
    const isLargeRegion = appCount >= this.#config.handOverFromApps;
    if (wasOvertaken && isLargeRegion) this.#failover.standInUntilReplaced();
    this.#wasFirst = false;
    const place = isFit ? position : Math.min(position, UNFIT_PLACE_MAX);
    const isHeartbeatCheckDue = this.#failover.takeDueCheck(place, now);
    const isStandingIn = this.#failover.shouldStandIn;
    return { isElected: isStandingIn, isHeartbeatCheckDue };
  }

  /**
   * Whether this agent is among the first `keepersMax` in the order, which keep the list of apps ready so that they can
   * take over at once. Just after its start it has not heard from the others, so it assumes that all are running.
   * An unfit agent keeps the list as if it were fit, because it regains its place as soon as it recovers.
   */
  isAmongFirst(): boolean {
    const { mayPublish, nodeId } = this.#view;
    return this.#inOrder(true, mayPublish ? [] : this.#view.voters()).indexOf(nodeId) < this.#config.keepersMax;
  }

  /** The node ids of this agent, of all running members, and of those that are assumed to run. The fit come first. */
  #inOrder(isSelfFit: boolean, assumedRunning: readonly string[] = []): string[] {
    const self = this.#view.nodeId;
    const running = this.#view.members().filter(({ state }) => isUpFor("presence", state));
    const unfit = new Set(running.flatMap(({ nodeId, isUnfit }) => (isUnfit === true ? nodeId : [])));
    if (!isSelfFit) unfit.add(self);
    // The key is hashed, and must never change: agents of different releases have to elect the same publisher.
    const order = rendezvous("border", new Set([self, ...running.map(({ nodeId }) => nodeId), ...assumedRunning]));
    return [...order.filter((node) => !unfit.has(node)), ...order.filter((node) => unfit.has(node))];
  }
}
