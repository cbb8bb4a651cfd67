/**
 * A reload of Consul takes all services and checks away, and puts them back one by one, the checks of programs last. With hundreds, that
 * takes seconds, and no list says so. Meanwhile a failing service looks healthy. So a missing service or check keeps its last state until
 * its loss is certain. Each loss is judged by itself, and holds back no change of the services that are there.
 */
import type { ListedCheck, ListedService } from "./agent-state.js";

/** A loss counts after so many further looks without a sign of a reload. */
const CALM_LOOKS = 3;
/** Deploys take fewer parts away between two looks. */
const LOST_AT_ONCE = 20;
/** One reload may follow another at once. Crash loops can look the same, so they prolong a doubt only so often. */
const FURTHER_RELOADS_MAX = 2;

/** Ids of services and checks, each after its kind. */
type Parts = ReadonlySet<string>;

const servicePart = (id: string): string => `service ${id}`;
const checkPart = (id: string): string => `check ${id}`;

export interface Look {
  /** Also those of Connect. */
  readonly services: readonly ListedService[];
  readonly checks: readonly ListedCheck[];
}

/** How a look differs from the one before. */
interface Step {
  readonly missing: Parts;
  readonly lostCount: number;
  readonly hasGained: boolean;
  /**
   * Many checks have gone or returned while their services stayed. A crash loop takes a service away with its checks, so this is a reload,
   * also if reloads follow each other so closely that each look meets another one.
   */
  readonly isReload: boolean;
}

/**
 * Whether a reload explains what one look has shown. A reload first only takes parts away, and then only puts them back. So its sign is the
 * return of a part that went missing in the same wave, at a look that has lost nothing. Many crash loops lose something at every look, and
 * each of a few gives that sign only once.
 */
class Doubt {
  #wave: Parts;
  #isWaveGrowing = true;
  #calmLooks = 0;
  #furtherReloads = 0;

  constructor(missing: Parts) {
    this.#wave = missing;
  }

  get isOver(): boolean {
    return this.#calmLooks >= CALM_LOOKS;
  }

  waitsFor(isMissing: (part: string) => boolean): boolean {
    return !this.isOver && [...this.#wave].some(isMissing);
  }

  take({ missing, lostCount, hasGained, isReload }: Step, present: Parts): void {
    const awaited = new Set([...this.#wave].filter((part) => !present.has(part)));
    const isMassLoss = lostCount >= LOST_AT_ONCE;
    const isNewWave = isMassLoss && !this.#isWaveGrowing && this.#furtherReloads++ < FURTHER_RELOADS_MAX;
    const grows = this.#isWaveGrowing || isNewWave || isReload;
    const isRestoring = awaited.size < this.#wave.size && lostCount === 0;
    const isRemoving = isMassLoss && grows && !hasGained;
    this.#calmLooks = isReload || isRestoring || isRemoving ? 0 : this.#calmLooks + 1;
    this.#wave = grows ? missing : awaited;
    this.#isWaveGrowing = isNewWave || (grows && !hasGained);
  }
}

/** Consul's services and checks as they would be without its reloads. */
export class SteadyView {
  readonly #services = new Map<string, ListedService | undefined>();
  readonly #checks = new Map<string, ListedCheck>();
  #present: Parts = new Set();
  readonly #missing = new Map<string, Doubt>();
  /** By id, new services whose checks a reload may have yet to load. */
  readonly #arriving = new Map<string, Doubt>();

  /** Further looks may change the view, although Consul's lists stay the same. */
  get isInDoubt(): boolean {
    return this.#missing.size + this.#arriving.size > 0;
  }

  /** The ids of the missing services that no reload explains. They stay in the view until `forget`. */
  get lost(): string[] {
    return [...this.#services.keys()].filter((id) => this.#missing.get(servicePart(id))?.isOver === true);
  }

  /** A service that has a row counts as missing if the next look lacks it. */
  expect(id: string): void {
    if (!this.#services.has(id)) this.#services.set(id, undefined);
  }

  take({ services, checks }: Look): void {
    const before = this.#present;
    const present = new Set([
      ...services.map(({ ID }) => servicePart(ID)),
      ...checks.map((it) => checkPart(it.CheckID)),
    ]);
    const known = [...[...this.#services.keys()].map(servicePart), ...[...this.#checks.keys()].map(checkPart)];
    const missing = new Set(known.filter((part) => !present.has(part)));
    const lost = [...missing].filter((part) => !this.#missing.has(part));
    const reloaded = [...this.#checks.values()].filter(({ CheckID, ServiceID }) => {
      const [check, service] = [checkPart(CheckID), servicePart(ServiceID)];
      return before.has(check) !== present.has(check) && before.has(service) && present.has(service);
    });
    const hasGained = [...present].some((part) => !before.has(part));
    const step = { missing, lostCount: lost.length, hasGained, isReload: reloaded.length >= LOST_AT_ONCE };
    for (const part of present) this.#missing.delete(part);
    for (const doubt of new Set([...this.#missing.values(), ...this.#arriving.values()])) doubt.take(step, present);

    const doubt = new Doubt(missing);
    for (const part of lost) this.#missing.set(part, doubt);
    for (const service of services) {
      if (this.#services.get(service.ID) === undefined) this.#arriving.set(service.ID, doubt);
      this.#services.set(service.ID, service);
    }
    for (const check of checks) this.#checks.set(check.CheckID, check);
    this.#present = present;
    this.#settle();
  }

  /** Consul has confirmed that these lost services are gone. */
  forget(ids: readonly string[]): void {
    for (const id of ids) {
      this.#services.delete(id);
      this.#arriving.delete(id);
      this.#missing.delete(servicePart(id));
    }
    this.#settle();
  }

  /** A lost service has turned out to be back, so its loss is judged anew, and that of its checks. */
  keep(id: string): void {
    this.#missing.delete(servicePart(id));
    for (const { CheckID, ServiceID } of this.#checks.values())
      if (ServiceID === id) this.#missing.delete(checkPart(CheckID));
  }

  look(): Look {
    const services = [...this.#services].flatMap(([id, it]) => (it === undefined || this.#arriving.has(id) ? [] : it));
    return { services, checks: [...this.#checks.values()] };
  }

  #settle(): void {
    for (const { CheckID, ServiceID } of this.#checks.values()) {
      // A failing service that is removed must not pass for a moment, so its checks stay for as long as it does.
      if (this.#missing.get(checkPart(CheckID))?.isOver !== true || this.#missing.has(servicePart(ServiceID))) continue;
      this.#checks.delete(CheckID);
      this.#missing.delete(checkPart(CheckID));
    }
    for (const [id, doubt] of this.#arriving)
      if (!doubt.waitsFor((part) => this.#missing.has(part))) this.#arriving.delete(id);
  }
}
