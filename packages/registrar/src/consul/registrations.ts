/**
 * Holds what clients have registered through the registrar's Consul API: services, checks that are defined outside a
 * service ("separate" checks), and maintenance mode. Everything is saved to files, because a service registers only
 * once, and must survive a restart of the registrar.
 */
import { AppError } from "@patina/base";
import { completeCheck, type SeparateCheck, type Service } from "@patina/consul-protocol";
import { type Listing, describeServiceOrWorker } from "../listing.ts";
import { StateFile, type StateLocation } from "../state-file.ts";

/** Registrations beyond these limits get status 429. */
const SERVICES_MAX = 1000;
const SEPARATE_CHECKS_MAX = 1000;

interface Reported {
  /** Warnings about the registration: fields that Patina ignores, and check ids that it took from other services. */
  readonly unfollowed?: readonly string[];
}

/** Everything except the services, which have their own file. */
interface Additions {
  readonly checks: readonly (SeparateCheck & Reported)[];
  /** Pairs of a service's id and a reason. */
  readonly maintenance: readonly (readonly [string, string])[];
}

/** Each change is written to disk first. If that fails, the method throws, and the client can retry it. */
export class Registrations {
  readonly #servicesFile: StateFile<readonly (Service & Reported)[]>;
  readonly #additionsFile: StateFile<Additions>;
  #services: readonly (Service & Reported)[];
  #additions: Additions;

  /** Throws `config-invalid` if a saved file is unreadable. */
  constructor(place: StateLocation) {
    this.#servicesFile = new StateFile(place, "registered");
    this.#additionsFile = new StateFile(place, "additions");
    this.#services = (this.#servicesFile.read() ?? []).map((it) => ({ ...it, checks: it.checks.map(completeCheck) }));
    this.#additions = this.#additionsFile.read() ?? { checks: [], maintenance: [] };
  }

  listing(): Listing {
    const { checks, maintenance } = this.#additions;
    const problems = [
      ...this.#services.flatMap(({ id, unfollowed = [] }) => unfollowed.map((text) => `service ${id}: ${text}`)),
      ...checks.flatMap(({ check, unfollowed = [] }) => unfollowed.map((text) => `check ${check.id}: ${text}`)),
    ];
    return { services: this.#services, checks, maintenance: new Map(maintenance), problems };
  }

  /**
   * Adds a service, or replaces the one with its id. As in Consul, its maintenance mode stays, and so do its separate
   * checks unless `replacesChecks` is set.
   */
  register(service: Service & Reported, replacesChecks: boolean): void {
    const others = this.#services.filter(({ id }) => id !== service.id);
    if (others.length >= SERVICES_MAX) throw new AppError("too-many", `this worker has ${SERVICES_MAX} services`);
    const takeoverWarnings = service.checks.flatMap(({ id }) =>
      takeoverWarningsFor(this.#additions.checks, { id, serviceId: service.id }).map((text) => `check ${id}: ${text}`),
    );
    const added = { ...service, unfollowed: [...(service.unfollowed ?? []), ...takeoverWarnings] };
    // Even without `replacesChecks`, a separate check is replaced if one of the service's new checks has its id.
    const isReplaced = ({ serviceId, check }: SeparateCheck): boolean =>
      (replacesChecks && serviceId === service.id) || service.checks.some(({ id }) => id === check.id);
    this.#save([...others, added], { checks: this.#additions.checks.filter((it) => !isReplaced(it)) });
  }

  /** Removes a service with its checks and maintenance mode. Returns false if the id is unknown. */
  deregister(id: string): boolean {
    if (!this.#services.some((it) => it.id === id)) return false;
    const others = this.#services.filter((it) => it.id !== id);
    const { checks, maintenance } = this.#additions;
    this.#save(others, {
      checks: checks.filter(({ serviceId }) => serviceId !== id),
      maintenance: maintenance.filter(([other]) => other !== id),
    });
    return true;
  }

  /**
   * Adds a separate check, which replaces any check with the same id. Adding and removing are saved as two changes, in
   * that order, so that a crash in between cannot leave a service unchecked.
   */
  registerCheck(added: SeparateCheck & Reported): void {
    const others = this.#additions.checks.filter(({ check }) => check.id !== added.check.id);
    if (others.length >= SEPARATE_CHECKS_MAX)
      throw new AppError("too-many", `this worker has ${SEPARATE_CHECKS_MAX} checks outside services`);
    const checksInServices = this.#services.flatMap(({ id, checks }) =>
      checks.map((check) => ({ serviceId: id, check })),
    );
    const takeoverWarnings = takeoverWarningsFor([...this.#additions.checks, ...checksInServices], {
      id: added.check.id,
      serviceId: added.serviceId,
    });
    this.#save(this.#services, {
      checks: [...others, { ...added, unfollowed: [...(added.unfollowed ?? []), ...takeoverWarnings] }],
    });
    this.#save(this.#servicesWithoutCheck(added.check.id), {});
  }

  /** Removes a check, whether it is separate or inside a service. Returns false if the id is unknown. */
  deregisterCheck(id: string): boolean {
    const { checks } = this.#additions;
    const isInService = this.#services.some((service) => service.checks.some((check) => check.id === id));
    const isSeparate = checks.some(({ check }) => check.id === id);
    this.#save(this.#servicesWithoutCheck(id), { checks: checks.filter(({ check }) => check.id !== id) });
    return isInService || isSeparate;
  }

  /**
   * Turns maintenance mode on, or off if `reason` is undefined. If it is already on, the first reason stays, as in
   * Consul.
   */
  setMaintenance(id: string, reason: string | undefined): void {
    const reasons = new Map(this.#additions.maintenance);
    if (reason === undefined) reasons.delete(id);
    else reasons.set(id, reasons.get(id) ?? reason);
    this.#save(this.#services, { maintenance: [...reasons] });
  }

  /** Returns the current list itself if no service contains the check. */
  #servicesWithoutCheck(id: string): readonly (Service & Reported)[] {
    if (!this.#services.some(({ checks }) => checks.some((it) => it.id === id))) return this.#services;
    return this.#services.map((it) => ({ ...it, checks: it.checks.filter((check) => check.id !== id) }));
  }

  /** Updates memory once both files are written. If the second write fails, it tries to revert the first. */
  #save(services: readonly (Service & Reported)[], changed: Partial<Additions>): void {
    const additions = { ...this.#additions, ...changed };
    const haveServicesChanged = services !== this.#services;
    if (haveServicesChanged) this.#servicesFile.write(services);
    try {
      this.#additionsFile.write(additions);
    } catch (thrown) {
      if (haveServicesChanged) this.#servicesFile.write(this.#services);
      throw thrown;
    }
    this.#services = services;
    this.#additions = additions;
  }
}

/** Returns a warning for each other service that loses a check because the new check has the same id. */
function takeoverWarningsFor(known: readonly SeparateCheck[], added: { id: string; serviceId: string }): string[] {
  return known
    .filter(({ serviceId, check }) => check.id === added.id && serviceId !== added.serviceId)
    .map(({ serviceId }) => `${describeServiceOrWorker(serviceId)} had a check with this id, and has lost it`);
}
