/**
 * Hides the effects of `consul reload` from a registrar that polls a Consul agent. A reload removes all services and
 * checks ("items") unannounced, and takes seconds to add them back, with clients' checks last. Meanwhile a failing
 * service can look healthy, because its check is missing. A missing item therefore keeps its last state during a wait
 * of several polls. Changes to the other items are not delayed.
 *
 * For each poll, the caller calls `observe`, asks Consul about each service in `lost`, passes the answer to `forget` or
 * `keep`, and then reads `snapshot`.
 */
import type { ListedCheck, ListedService } from "./agent-state.js";
import { checkItem, itemsOf, provesReload, serviceItem } from "./poll-items.js";
import { type Items, type PollDifference, PossibleReload } from "./possible-reload.js";

export interface ConsulSnapshot {
  /** All services, including Connect's proxies and gateways. */
  readonly services: readonly ListedService[];
  readonly checks: readonly ListedCheck[];
}

/** Consul's services and checks as they would be without its reloads. */
export class SteadyView {
  /** The last known state of each service, by id. It is undefined if only `expect` has announced the service. */
  readonly #services = new Map<string, ListedService | undefined>();
  readonly #checks = new Map<string, ListedCheck>();
  /** The items in the last poll. */
  #present: Items = new Set();
  /**
   * The items that are kept although Consul no longer lists them, each with its wait. A `PossibleReload` is one such
   * wait, and `isOver` after three consecutive polls without a sign of a reload.
   */
  readonly #waitByMissingItem = new Map<string, PossibleReload>();
  /**
   * The services that first appeared while other items were missing. A reload may not have loaded their checks yet, so
   * each stays out of the snapshot during its wait.
   */
  readonly #waitByNewService = new Map<string, PossibleReload>();

  /** Whether further polls may change the view, even if Consul's lists stay the same. */
  get hasPendingChanges(): boolean {
    return this.#waitByMissingItem.size + this.#waitByNewService.size > 0;
  }

  /** The ids of the missing services whose wait is over. They stay in the view until `forget`. */
  get lost(): string[] {
    return [...this.#services.keys()].filter((id) => this.#waitByMissingItem.get(serviceItem(id))?.isOver === true);
  }

  /** Announces a service that already has a row in Patina, so that it counts as missing if the next poll lacks it. */
  expect(id: string): void {
    if (!this.#services.has(id)) this.#services.set(id, undefined);
  }

  /** Updates the view with the result of one poll. */
  observe({ services, checks }: ConsulSnapshot): void {
    const presentBefore = this.#present;
    const present = itemsOf(services, checks);
    const knownItems = [...[...this.#services.keys()].map(serviceItem), ...[...this.#checks.keys()].map(checkItem)];
    const missing = new Set(knownItems.filter((item) => !present.has(item)));
    const newlyMissing = [...missing].filter((item) => !this.#waitByMissingItem.has(item));

    const difference = {
      missing,
      lostCount: newlyMissing.length,
      hasGained: [...present].some((item) => !presentBefore.has(item)),
      isCertainReload: provesReload(this.#checks.values(), presentBefore, present),
    };
    this.#advanceWaits(difference, present);

    // The items that went missing in this poll share a new wait.
    const wait = new PossibleReload(missing);
    for (const item of newlyMissing) this.#waitByMissingItem.set(item, wait);
    for (const service of services) this.#recordService(service, wait);
    for (const check of checks) this.#checks.set(check.CheckID, check);
    this.#present = present;
    this.#dropLostChecks();
    this.#releaseNewServices();
  }

  /** A new service is held back during this poll's wait. If nothing is missing, the same poll releases it. */
  #recordService(service: ListedService, wait: PossibleReload): void {
    const isNew = this.#services.get(service.ID) === undefined;
    if (isNew) this.#waitByNewService.set(service.ID, wait);
    this.#services.set(service.ID, service);
  }

  /** Stops waiting for the items that have returned, and shows this poll to the remaining waits. */
  #advanceWaits(difference: PollDifference, present: Items): void {
    for (const item of present) this.#waitByMissingItem.delete(item);
    // Many items can share one wait, which must count this poll only once.
    const waits = new Set([...this.#waitByMissingItem.values(), ...this.#waitByNewService.values()]);
    for (const wait of waits) wait.observe(difference, present);
  }

  /** Removes lost services, after Consul has confirmed that they are gone. */
  forget(ids: readonly string[]): void {
    for (const id of ids) {
      this.#services.delete(id);
      this.#waitByNewService.delete(id);
      this.#waitByMissingItem.delete(serviceItem(id));
    }
    this.#dropLostChecks();
    this.#releaseNewServices();
  }

  /**
   * Call this if a lost service turns out to exist. It cancels the waits of the service and its checks. If the next
   * poll still lacks them, they count as newly missing, and a new wait starts.
   */
  keep(id: string): void {
    this.#waitByMissingItem.delete(serviceItem(id));
    for (const { CheckID, ServiceID } of this.#checks.values())
      if (ServiceID === id) this.#waitByMissingItem.delete(checkItem(CheckID));
  }

  snapshot(): ConsulSnapshot {
    const services = [...this.#services].flatMap(([id, it]) =>
      it === undefined || this.#waitByNewService.has(id) ? [] : it,
    );
    return { services, checks: [...this.#checks.values()] };
  }

  #dropLostChecks(): void {
    for (const { CheckID, ServiceID } of this.#checks.values()) {
      const isWaitOver = this.#waitByMissingItem.get(checkItem(CheckID))?.isOver === true;
      if (!isWaitOver) continue;
      // Keep a check for as long as its missing service is kept. Otherwise a failing service would briefly look healthy
      // while it is being removed.
      if (this.#waitByMissingItem.has(serviceItem(ServiceID))) continue;
      this.#checks.delete(CheckID);
      this.#waitByMissingItem.delete(checkItem(CheckID));
    }
  }

  /** Releases a new service once its wait is over, or none of the awaited items is missing any more. */
  #releaseNewServices(): void {
    const isMissing = (item: string): boolean => this.#waitByMissingItem.has(item);
    for (const [id, wait] of this.#waitByNewService) {
      const mayStillBeReloading = wait.waitsFor(isMissing);
      if (!mayStillBeReloading) this.#waitByNewService.delete(id);
    }
  }
}
