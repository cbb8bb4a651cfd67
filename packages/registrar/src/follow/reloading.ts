/**
 * Hides the effects of `consul reload` from a registrar that mirrors a Consul agent. A reload removes all services and
 * checks, and adds them back one by one, ending with the checks that clients registered. With hundreds of services this
 * takes seconds, and nothing in Consul's responses announces it. Meanwhile a failing service can look healthy, because
 * its check is missing.
 *
 * A missing service or check therefore keeps its last state until several polls have shown no sign of a reload. Each
 * loss is judged separately, and does not delay changes to the services that are present. In this file, a "part" is a
 * service or a check.
 */
import type { ListedCheck, ListedService } from "./agent-state.js";

/** A loss is accepted after this many consecutive polls without a sign of a reload. */
const CALM_POLLS = 3;
/** Losing this many parts between two polls suggests a reload. A deploy removes fewer. */
const LOST_AT_ONCE = 20;
/**
 * How often another mass loss may extend the wait. One reload can directly follow another, but crash loops can look the
 * same, and must not extend it forever.
 */
const FURTHER_RELOADS_MAX = 2;

/** A set of services and checks, each written as `service ID` or `check ID`. */
type Parts = ReadonlySet<string>;

const servicePart = (id: string): string => `service ${id}`;
const checkPart = (id: string): string => `check ${id}`;

export interface ConsulSnapshot {
  /** All services, including Connect's proxies and gateways. */
  readonly services: readonly ListedService[];
  readonly checks: readonly ListedCheck[];
}

/** How one poll differs from the previous one. */
interface PollDifference {
  /** All known parts that this poll lacks, including those that were already missing. */
  readonly missing: Parts;
  /** The number of parts that have newly gone missing. */
  readonly lostCount: number;
  /** Whether this poll has any part that the previous one lacked. */
  readonly hasGained: boolean;
  /**
   * True if many checks have disappeared or returned while their services stayed. A crash loop removes a service
   * together with its checks, so this must be a reload. The sign works even if each poll falls into a different reload.
   */
  readonly isReload: boolean;
}

/**
 * Tracks whether a reload could explain the parts that one poll found missing. The parts that go missing together are
 * called a wave.
 *
 * A reload first only removes parts, and then only adds them back. Its sign is therefore that a part of the wave
 * returns in a poll that has lost nothing. Crash loops cannot keep giving that sign: many of them lose something in
 * every poll, and if there are only a few, each gives it just once.
 */
class PossibleReload {
  /** The parts whose return is awaited. */
  #wave: Parts;
  /** True while the reload may still be removing parts, so that further losses join the wave. */
  #isWaveGrowing = true;
  #calmPolls = 0;
  #furtherReloads = 0;

  constructor(missing: Parts) {
    this.#wave = missing;
  }

  get isOver(): boolean {
    return this.#calmPolls >= CALM_POLLS;
  }

  /** Whether the reload may still be running, and some part of its wave has not returned. */
  waitsFor(isMissing: (part: string) => boolean): boolean {
    return !this.isOver && [...this.#wave].some(isMissing);
  }

  observe({ missing, lostCount, hasGained, isReload }: PollDifference, present: Parts): void {
    const stillMissing = new Set([...this.#wave].filter((part) => !present.has(part)));
    const isMassLoss = lostCount >= LOST_AT_ONCE;
    // A mass loss after parts have begun to return may be another reload, which is believed only a few times.
    const mayBeAnotherReload = isMassLoss && !this.#isWaveGrowing;
    const isNewWave = mayBeAnotherReload && this.#furtherReloads < FURTHER_RELOADS_MAX;
    if (mayBeAnotherReload) this.#furtherReloads++;
    const doLossesJoinWave = this.#isWaveGrowing || isNewWave || isReload;
    // A sign of either phase of a reload restarts the count of calm polls.
    const isRestoring = stillMissing.size < this.#wave.size && lostCount === 0;
    const isRemoving = isMassLoss && doLossesJoinWave && !hasGained;
    this.#calmPolls = isReload || isRestoring || isRemoving ? 0 : this.#calmPolls + 1;
    this.#wave = doLossesJoinWave ? missing : stillMissing;
    // The removal phase is over as soon as any part appears, unless this poll has started a new wave.
    this.#isWaveGrowing = isNewWave || (doLossesJoinWave && !hasGained);
  }
}

/** Consul's services and checks as they would be without its reloads. */
export class SteadyView {
  /** The last known state of each service, by id. It is undefined if only `expect` has announced the service. */
  readonly #services = new Map<string, ListedService | undefined>();
  readonly #checks = new Map<string, ListedCheck>();
  /** The parts in the last poll. */
  #present: Parts = new Set();
  /** The parts that are kept although Consul no longer lists them, each with the reload that may explain its loss. */
  readonly #missing = new Map<string, PossibleReload>();
  /** New services, by id, that are held back because a reload may not have loaded their checks yet. */
  readonly #arriving = new Map<string, PossibleReload>();

  /** Whether further polls may change the view, even if Consul's lists stay the same. */
  get hasPendingChanges(): boolean {
    return this.#missing.size + this.#arriving.size > 0;
  }

  /** The ids of the missing services that no reload explains. They stay in the view until `forget`. */
  get lost(): string[] {
    return [...this.#services.keys()].filter((id) => this.#missing.get(servicePart(id))?.isOver === true);
  }

  /** Announces a service that already has a row in Patina, so that it counts as missing if the next poll lacks it. */
  expect(id: string): void {
    if (!this.#services.has(id)) this.#services.set(id, undefined);
  }

  /** Updates the view with the result of one poll. */
  observe({ services, checks }: ConsulSnapshot): void {
    const presentBefore = this.#present;
    const present = new Set([
      ...services.map(({ ID }) => servicePart(ID)),
      ...checks.map((it) => checkPart(it.CheckID)),
    ]);
    const knownParts = [...[...this.#services.keys()].map(servicePart), ...[...this.#checks.keys()].map(checkPart)];
    const missing = new Set(knownParts.filter((part) => !present.has(part)));
    const newlyMissing = [...missing].filter((part) => !this.#missing.has(part));
    // Find the checks that have disappeared or returned while their service was in both polls.
    const reloadedChecks = [...this.#checks.values()].filter(({ CheckID, ServiceID }) => {
      const check = checkPart(CheckID);
      const service = servicePart(ServiceID);
      const hasComeOrGone = presentBefore.has(check) !== present.has(check);
      return hasComeOrGone && presentBefore.has(service) && present.has(service);
    });
    const hasGained = [...present].some((part) => !presentBefore.has(part));
    const difference = {
      missing,
      lostCount: newlyMissing.length,
      hasGained,
      isReload: reloadedChecks.length >= LOST_AT_ONCE,
    };
    for (const part of present) this.#missing.delete(part);
    // Many parts can share one `PossibleReload`, which must count this poll only once.
    for (const possibleReload of new Set([...this.#missing.values(), ...this.#arriving.values()]))
      possibleReload.observe(difference, present);

    // This poll's losses and new services start a wait of their own. If nothing is missing, `#settle` releases the new
    // services at once.
    const possibleReload = new PossibleReload(missing);
    for (const part of newlyMissing) this.#missing.set(part, possibleReload);
    for (const service of services) {
      if (this.#services.get(service.ID) === undefined) this.#arriving.set(service.ID, possibleReload);
      this.#services.set(service.ID, service);
    }
    for (const check of checks) this.#checks.set(check.CheckID, check);
    this.#present = present;
    this.#settle();
  }

  /** Removes lost services, after Consul has confirmed that they are gone. */
  forget(ids: readonly string[]): void {
    for (const id of ids) {
      this.#services.delete(id);
      this.#arriving.delete(id);
      this.#missing.delete(servicePart(id));
    }
    this.#settle();
  }

  /** Call this if a lost service turns out to exist. The wait then starts again, for the service and for its checks. */
  keep(id: string): void {
    this.#missing.delete(servicePart(id));
    for (const { CheckID, ServiceID } of this.#checks.values())
      if (ServiceID === id) this.#missing.delete(checkPart(CheckID));
  }

  snapshot(): ConsulSnapshot {
    const services = [...this.#services].flatMap(([id, it]) => (it === undefined || this.#arriving.has(id) ? [] : it));
    return { services, checks: [...this.#checks.values()] };
  }

  /** Drops the missing checks whose wait is over, and releases the new services that need no longer be held back. */
  #settle(): void {
    for (const { CheckID, ServiceID } of this.#checks.values()) {
      // Keep a check for as long as its missing service is kept. Otherwise a failing service would briefly look healthy
      // while it is being removed.
      if (this.#missing.get(checkPart(CheckID))?.isOver !== true || this.#missing.has(servicePart(ServiceID))) continue;
      this.#checks.delete(CheckID);
      this.#missing.delete(checkPart(CheckID));
    }
    for (const [id, possibleReload] of this.#arriving)
      if (!possibleReload.waitsFor((part) => this.#missing.has(part))) this.#arriving.delete(id);
  }
}
