/**
 * Detects agents of the same region that this agent cannot see, by comparing the region's last heartbeat at a router
 * with the members known here. Only routers see both sides of a network partition. The comparison reveals a divided
 * region, in which a rival agent is publishing too. It also keeps an agent that started empty from founding a region
 * that already exists.
 */

export interface RegionAtRouter {
  /** The URL of the publisher, followed by those of the agents that it could reach. */
  readonly apis: readonly string[];
  readonly ageMs: number;
  /** For how long the router has heard only that publisher. Earlier releases do not say. */
  readonly solePublisherMs?: number | undefined;
  /** An agent whose heartbeats alternate with that publisher's. */
  readonly rival?: string | undefined;
}

export interface KnownHere {
  /** The URLs of this agent, and of the live members that its database lists. */
  readonly apis: ReadonlySet<string>;
  /** The database lists members that are not present, so its data predates the present members. */
  readonly hasPast: boolean;
}

/** After this long without a heartbeat, empty agents treat the region as lost, and start it afresh. */
const LOST_AFTER_MS = 300_000;
/**
 * How long a rival is remembered. Two publishers overwrite each other's heartbeat, so a router of an earlier release
 * does not show the rival at every check.
 */
const REMEMBERED_MS = 60_000;
/** A heartbeat's age is only as exact as two hosts' clocks. */
const MARGIN_MS = 5000;
/** Longer than the other side of a partition needs to restart or replace its publisher. */
const SOLE_PUBLISHER_MS_MIN = 60_000;
/**
 * How long a router's confirmation of a sole publisher is valid. An agent that is about to delete rows keeps asking.
 */
const CONFIRMATION_VALID_MS = 10_000;

export class OtherAgents {
  /** The agents in the last heartbeat that are not live members here. */
  unknownAgents: readonly string[] = [];
  /** This agent started empty, and the region seems to exist without it. */
  mustJoin = false;
  /** This agent started empty, and has not yet ruled out that the region exists without it. */
  #isUnproven: boolean;
  /**
   * A possible rival. `sinceMs` is when it was first found publishing without being a live member here, and `beatMs` is
   * the time of its last heartbeat. It counts only once it has sent a further heartbeat after `sinceMs`.
   */
  #rival: { readonly api: string; readonly sinceMs: number; beatMs: number } | undefined;
  /** When each agent last joined or left, by its URL. Entries older than a minute are dropped. */
  readonly #metMs = new Map<string, number>();
  #updatedMs = 0;
  #undividedAtMs = -Infinity;

  constructor(beganEmpty: boolean) {
    this.#isUnproven = beganEmpty;
  }

  get isUnproven(): boolean {
    return this.#isUnproven;
  }

  /** Call it when a member comes, or a live one goes. */
  noteMet(api: string, nowMs: number): void {
    for (const met of this.#metMs.keys()) if (!this.#isMetLately(met, nowMs)) this.#metMs.delete(met);
    this.#metMs.set(api, nowMs);
  }

  /** `region` is undefined if the router knows no heartbeat of this generation. */
  update(region: RegionAtRouter | undefined, { apis, hasPast }: KnownHere, nowMs: number): void {
    this.unknownAgents = region?.apis.filter((api) => !apis.has(api)) ?? [];
    const ageMs = region?.ageMs ?? Infinity;
    this.#isUnproven &&= !hasPast && this.unknownAgents.length > 0 && ageMs < LOST_AFTER_MS;
    this.mustJoin = this.#isUnproven;
    if (this.#rival !== undefined && apis.has(this.#rival.api)) this.#rival = undefined;
    // A heartbeat lists its publisher first.
    const api = region?.apis[0];
    const isSole = api !== undefined && apis.has(api) && (region?.solePublisherMs ?? Infinity) >= SOLE_PUBLISHER_MS_MIN;
    this.#undividedAtMs = isSole ? nowMs : -Infinity;
    this.#updatedMs = nowMs;
    // A publisher that restarts and then stops or crashes also causes alternating heartbeats, so they prove nothing
    // about an agent that was just here.
    const isApart = (it = ""): boolean => !apis.has(it) && !this.#isMetLately(it, nowMs);
    const reportedRival = region?.rival === undefined ? undefined : [region.rival, api].find((it) => isApart(it));
    // The router has already seen the heartbeats alternate, so this rival counts at once.
    if (reportedRival !== undefined) this.#rival = { api: reportedRival, sinceMs: -Infinity, beatMs: nowMs };
    if (reportedRival !== undefined || api === undefined || apis.has(api)) return;
    // The publisher is not a live member here. Its next heartbeat will show whether it is a rival, or has died.
    if (this.#rival?.api !== api) this.#rival = { api, sinceMs: nowMs, beatMs: 0 };
    this.#rival.beatMs = nowMs - ageMs;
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
    if (this.#rival === undefined) return undefined;
    const { api, sinceMs, beatMs } = this.#rival;
    return beatMs > sinceMs + MARGIN_MS && this.#updatedMs - beatMs < REMEMBERED_MS ? api : undefined;
  }

  #isMetLately(api: string, nowMs: number): boolean {
    return nowMs - (this.#metMs.get(api) ?? -Infinity) < REMEMBERED_MS;
  }
}
