/**
 * Detects agents of the same region that this agent cannot reach, as in a network partition. One agent of the region,
 * the publisher, sends heartbeats to the global index servers (routers), which can hear both sides. `update` compares
 * the agents named in the last heartbeat with the members known here. That answers three questions:
 *
 * - `mustJoin`: does the region already exist, so that an agent with an empty database must not create it again?
 * - `isUndivided`: is this side the only one that publishes the region's apps?
 * - `rival`: which agent is publishing from the other side of a partition?
 */
import { RivalPublisher } from "./rival-publisher.ts";

export interface RegionAtRouter {
  /** The URL of the publisher, followed by those of the agents that it could reach. */
  readonly apis: readonly string[];
  readonly ageMs: number;
  /**
   * How long the router has had heartbeats from this publisher alone. Earlier releases omit it, which means forever.
   */
  readonly solePublisherMs?: number | undefined;
  /** An agent whose heartbeats alternate with that publisher's. */
  readonly rival?: string | undefined;
}

export interface KnownHere {
  /** The URLs of this agent, and of the live members that its database lists. */
  readonly apis: ReadonlySet<string>;
  /** Whether the database also lists absent or evicted members. If so, this agent is not founding a new region. */
  readonly hasPast: boolean;
}

/** After this long without a heartbeat, empty agents treat the region as lost, and start it afresh. */
const LOST_AFTER_MS = 300_000;
/**
 * How long a publisher must be the only one before the region counts as undivided. The other side of a partition is
 * silent while it restarts or replaces its publisher, and this time outlasts that silence.
 */
const SOLE_PUBLISHER_MS_MIN = 60_000;
/** How long `isUndivided` stays true after an `update`. A caller that relies on it must keep asking a router. */
const CONFIRMATION_VALID_MS = 10_000;

export class OtherAgents {
  /** The agents in the last heartbeat that are not live members here. */
  unknownAgents: readonly string[] = [];
  /** Whether this agent started empty, and every `update` has shown the region running without it. False at first. */
  mustJoin = false;
  /** The value of `mayHaveToJoin`. */
  #isUnproven: boolean;
  readonly #rivalPublisher = new RivalPublisher();
  #undividedAtMs = -Infinity;

  constructor(beganEmpty: boolean) {
    this.#isUnproven = beganEmpty;
  }

  /** Before the first `update`, this is true if the agent started empty. From then on, it equals `mustJoin`. */
  get mayHaveToJoin(): boolean {
    return this.#isUnproven;
  }

  /**
   * Records that this agent was in contact with a member just now. Call it when a member joins or a live member leaves.
   */
  recordContact(api: string, nowMs: number): void {
    this.#rivalPublisher.recordContact(api, nowMs);
  }

  /**
   * Takes a router's report of the region's last heartbeat. `region` is undefined if the router has had no heartbeat
   * since the region was created or last restored.
   */
  update(region: RegionAtRouter | undefined, { apis, hasPast }: KnownHere, nowMs: number): void {
    this.unknownAgents = region?.apis.filter((api) => !apis.has(api)) ?? [];
    const ageMs = region?.ageMs ?? Infinity;

    // Does the region already exist without this agent?
    const regionSeemsToExist = this.unknownAgents.length > 0 && ageMs < LOST_AFTER_MS;
    this.mustJoin = this.#isUnproven && regionSeemsToExist && !hasPast;
    // Once an update has set `mustJoin` to false, it stays false, even if unknown agents appear later.
    if (!this.mustJoin) this.#isUnproven = false;

    // Is this side the only one that publishes?
    const publisher = region?.apis[0];
    const isPublisherOnThisSide = publisher !== undefined && apis.has(publisher);
    const hasLongBeenSolePublisher = (region?.solePublisherMs ?? Infinity) >= SOLE_PUBLISHER_MS_MIN;
    this.#undividedAtMs = isPublisherOnThisSide && hasLongBeenSolePublisher ? nowMs : -Infinity;

    // Which agent, if any, publishes from the other side?
    this.#rivalPublisher.update({ publisher, ageMs, alternatesWith: region?.rival }, apis, nowMs);
  }

  /** Whether a router has lately confirmed that only this side of the region publishes. */
  isUndivided(nowMs: number): boolean {
    return nowMs - this.#undividedAtMs < CONFIRMATION_VALID_MS;
  }

  /**
   * An agent that kept publishing for this region after this agent lost contact with it. A publisher that has died is
   * not a rival.
   */
  get rival(): string | undefined {
    return this.#rivalPublisher.confirmed;
  }
}
