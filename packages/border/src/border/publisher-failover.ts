/**
 * Decides which agent publishes if the first one in the order does not, although its peers see it as alive: its certificate may
 * have expired, its way to the global tier may be cut, or it never caught up. An agent that sees less than half of its region
 * does not publish first either, since it may be cut off or a copy.
 *
 * The other agents regularly check the region's heartbeat at the global tier, the next in order most often. An agent that finds
 * it too old twice publishes, until it sees another agent's heartbeat there. Its own would cover that one up, so it leaves out
 * every second heartbeat, and looks instead: whoever else publishes has sent one since.
 *
 *   watching ──old, and still old at the next check──► publishing ──another agent's heartbeat, or its own turn──► watching
 */
import { type Now, usableApi } from "@patina/base";
import type { BorderConfig } from "./config.js";

/** The region's last heartbeat at a global agent. */
export interface PublishedHeartbeat {
  readonly ageMs: number;
  /** The URL of the agent that sent it. */
  readonly by: string;
}

/** Agents beyond this place check equally rarely. */
const RAREST_PLACE = 6;

export class PublisherFailover {
  readonly #config: BorderConfig;
  readonly #api: string;
  #isNeeded = false;
  #wasOld = false;
  #isListening = false;
  #nextLookMs = Infinity;

  /** `api`: this agent's URL. */
  constructor(config: BorderConfig, api: string) {
    this.#config = config;
    this.#api = usableApi(api) ?? api; // As heartbeats have it.
  }

  /** True if this agent should publish out of turn. */
  get isNeeded(): boolean {
    return this.#isNeeded;
  }

  /** True from the first old heartbeat on: this agent may soon have to publish. */
  get isAlarmed(): boolean {
    return this.#isNeeded || this.#wasOld;
  }

  /** When the next check is due; Infinity without one. */
  get nextLookMs(): number {
    return this.#nextLookMs;
  }

  /** This agent may not publish, or is first in the order anyway. */
  rest(): void {
    [this.#isNeeded, this.#wasOld, this.#nextLookMs] = [false, false, Infinity];
  }

  /** This agent has published as the first, and another one now comes before it. It goes on until that one's heartbeat is there. */
  handOver(): void {
    [this.#isNeeded, this.#isListening] = [true, false];
  }

  /** `place`: this agent's place in the order, 0 for the first. Returns true when a check is due. */
  isLookDue(place: number, { monotonicMs }: Now): boolean {
    const everyMs = this.#config.heartbeatMs * 2 ** Math.min(place, RAREST_PLACE);
    if (this.#nextLookMs === Infinity) this.#nextLookMs = monotonicMs + everyMs;
    if (monotonicMs < this.#nextLookMs) return false;
    this.#nextLookMs = monotonicMs + everyMs;
    return !this.#isNeeded;
  }

  /** Asked whenever a heartbeat is due. True if this agent looks for another publisher instead of sending it. */
  isListening(): boolean {
    this.#isListening = this.#isNeeded && !this.#isListening;
    return this.#isListening;
  }

  /** Undefined: the global tier does not know the region. */
  onStanding(standing: PublishedHeartbeat | undefined): void {
    if (this.#nextLookMs === Infinity) return; // The answer belongs to an earlier check.
    const isOld = standing === undefined || standing.ageMs > this.#config.standInAfterMs;
    if (!this.#isNeeded) this.#isNeeded = isOld && this.#wasOld;
    else if (!isOld && standing.by !== this.#api) this.#isNeeded = false;
    this.#wasOld = isOld;
  }
}
