/**
 * Lets an agent stand in for a publisher that seems alive, but does not publish. A region's agents have an order, and
 * normally the first publishes the region's apps and heartbeats to the routers. That fails if its certificate has
 * expired, it cannot reach the routers, or it has never caught up.
 *
 * 1. The other agents regularly check the region's last heartbeat at a router. The next in order checks most often.
 * 2. An agent that finds the heartbeat too old twice in a row stands in, and publishes.
 * 3. It stops when it sees another agent's heartbeat. Its own heartbeats would overwrite that one, so it replaces every
 *    second heartbeat with a check. Any other publisher will have sent a heartbeat in between.
 *
 * The caller, `Election`, also applies these steps to the first agent if that agent reaches less than half of its
 * region, because it may be isolated, or a clone of another host.
 */
import { type Now, usableApi } from "@patina/base";
import type { PublisherConfig } from "./config.ts";

/** The region's last heartbeat at a router. */
export interface PublishedHeartbeat {
  readonly ageMs: number;
  /** The URL of the agent that sent it. */
  readonly by: string;
}

/** The interval between checks doubles with each place in the order, up to this place. */
const RAREST_PLACE = 6;
/** The time of the next check while this agent makes no checks. */
const NOT_WATCHING = Infinity;

export class PublisherFailover {
  readonly #config: PublisherConfig;
  readonly #api: string;
  #isStandingIn = false;
  #wasHeartbeatOld = false;
  /** Whether the last heartbeat that was due was replaced by a check. */
  #skippedLastHeartbeat = false;
  #nextCheckMs = NOT_WATCHING;

  /** `api`: this agent's URL. */
  constructor(config: PublisherConfig, api: string) {
    this.#config = config;
    this.#api = usableApi(api) ?? api; // Heartbeats carry the URL in this normalised form.
  }

  /** True if this agent should publish out of turn. */
  get shouldStandIn(): boolean {
    return this.#isStandingIn;
  }

  /** True from the first old heartbeat on, so that the caller can prepare the list of apps to publish. */
  get mayHaveToStandIn(): boolean {
    return this.#isStandingIn || this.#wasHeartbeatOld;
  }

  /** When the next check is due; Infinity without one. */
  get nextCheckMs(): number {
    return this.#nextCheckMs;
  }

  /** Stops the checks, because this agent may not publish, or is first in the order anyway. */
  reset(): void {
    this.#isStandingIn = false;
    this.#wasHeartbeatOld = false;
    this.#nextCheckMs = NOT_WATCHING;
  }

  /**
   * Call it when another agent has moved ahead of this publisher in the order. This agent becomes a stand-in, and so
   * keeps publishing until that agent's heartbeat appears.
   */
  standInUntilReplaced(): void {
    this.#isStandingIn = true;
    this.#skippedLastHeartbeat = false;
  }

  /**
   * Advances the schedule of checks, which the first call starts, and returns true if the caller must check now.
   * The agent at place 1 in the order checks every 2 heartbeats, the agent at place 2 every 4, and so on.
   */
  takeDueCheck(place: number, { monotonicMs }: Now): boolean {
    const everyMs = this.#config.heartbeatMs * 2 ** Math.min(place, RAREST_PLACE);
    if (this.#nextCheckMs === NOT_WATCHING) this.#nextCheckMs = monotonicMs + everyMs;
    if (monotonicMs < this.#nextCheckMs) return false;
    this.#nextCheckMs = monotonicMs + everyMs;
    // An agent that is already standing in checks between its heartbeats instead.
    return !this.#isStandingIn;
  }

  /**
   * Call it exactly once per due heartbeat. For a stand-in, the result alternates between true (check for another
   * publisher) and false (send the heartbeat). For a regular publisher, it is always false.
   */
  shouldCheckInsteadOfHeartbeat(): boolean {
    this.#skippedLastHeartbeat = this.#isStandingIn && !this.#skippedLastHeartbeat;
    return this.#skippedLastHeartbeat;
  }

  /** Handles the result of a check. `heartbeat` is undefined if the router does not know the region. */
  onLastHeartbeat(heartbeat: PublishedHeartbeat | undefined): void {
    if (this.#nextCheckMs === NOT_WATCHING) return; // `reset` was called while this check was under way.
    const isOld = heartbeat === undefined || heartbeat.ageMs > this.#config.standInAfterMs;
    // Take over after two old heartbeats in a row, and stop at a recent heartbeat from another agent.
    if (isOld && this.#wasHeartbeatOld) this.#isStandingIn = true;
    if (!isOld && heartbeat.by !== this.#api) this.#isStandingIn = false;
    this.#wasHeartbeatOld = isOld;
  }
}
