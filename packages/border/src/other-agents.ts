/** Compares the region's last heartbeat at a router with the members that an agent knows. Only routers see both sides of a cut. */

export interface RegionAtRouter {
  /** The publisher first, then the agents that it saw. */
  readonly apis: readonly string[];
  readonly ageMs: number;
  /** For how long the router has heard only that publisher. Earlier releases do not say. */
  readonly solePublisherMs?: number | undefined;
  /** An agent that takes turns with that publisher. */
  readonly rival?: string | undefined;
}

export interface KnownHere {
  /** The APIs of this agent, and of the live members that its data names. */
  readonly apis: ReadonlySet<string>;
  /** The data names members that are not here, so it is older than the present ones. */
  readonly hasPast: boolean;
}

/** Empty agents take a region for lost after this silence, and found it anew. */
const LOST_AFTER_MS = 300_000;
/** Two publishers overwrite each other's heartbeat, so a router of an earlier release does not show the other at every look. */
const REMEMBERED_MS = 60_000;
/** A heartbeat's age is only as exact as two hosts' clocks. */
const MARGIN_MS = 5000;
/** Longer than the other side of a partition needs to restart or replace its publisher. */
const SOLE_PUBLISHER_MS_MIN = 60_000;
/** A router's answer counts for this long. An agent that is about to drop rows asks again and again. */
const WITNESSED_MS = 10_000;

export class OtherAgents {
  /** The agents of the last heartbeat that are no live members here. */
  strangers: readonly string[] = [];
  /** This agent began empty, and the region seems to exist without it. */
  isDoubted = false;
  #isUnproven: boolean;
  #rival: { readonly api: string; readonly sinceMs: number; beatMs: number } | undefined;
  /** By API, when its agent last came or went here. Entries older than a minute are dropped. */
  readonly #metMs = new Map<string, number>();
  #lookedMs = 0;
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
  look(region: RegionAtRouter | undefined, { apis, hasPast }: KnownHere, nowMs: number): void {
    this.strangers = region?.apis.filter((api) => !apis.has(api)) ?? [];
    const ageMs = region?.ageMs ?? Infinity;
    this.#isUnproven &&= !hasPast && this.strangers.length > 0 && ageMs < LOST_AFTER_MS;
    this.isDoubted = this.#isUnproven;
    if (this.#rival !== undefined && apis.has(this.#rival.api)) this.#rival = undefined;
    const api = region?.apis[0];
    const isSole = api !== undefined && apis.has(api) && (region?.solePublisherMs ?? Infinity) >= SOLE_PUBLISHER_MS_MIN;
    this.#undividedAtMs = isSole ? nowMs : -Infinity;
    this.#lookedMs = nowMs;
    // A publisher that restarts, and then stops or crashes, has also taken turns. So turns prove nothing about one that was just here.
    const isApart = (it = ""): boolean => !apis.has(it) && !this.#isMetLately(it, nowMs);
    const named = region?.rival === undefined ? undefined : [region.rival, api].find((it) => isApart(it));
    if (named !== undefined) this.#rival = { api: named, sinceMs: -Infinity, beatMs: nowMs };
    if (named !== undefined || api === undefined || apis.has(api)) return;
    if (this.#rival?.api !== api) this.#rival = { api, sinceMs: nowMs, beatMs: 0 };
    this.#rival.beatMs = nowMs - ageMs;
  }

  /** Whether a router has lately confirmed that only this side of the region publishes. */
  isUndivided(nowMs: number): boolean {
    return nowMs - this.#undividedAtMs < WITNESSED_MS;
  }

  /** An agent that went on publishing for this region after it was missed here. A publisher that has died is none. */
  get rival(): string | undefined {
    if (this.#rival === undefined) return undefined;
    const { api, sinceMs, beatMs } = this.#rival;
    return beatMs > sinceMs + MARGIN_MS && this.#lookedMs - beatMs < REMEMBERED_MS ? api : undefined;
  }

  #isMetLately(api: string, nowMs: number): boolean {
    return nowMs - (this.#metMs.get(api) ?? -Infinity) < REMEMBERED_MS;
  }
}
