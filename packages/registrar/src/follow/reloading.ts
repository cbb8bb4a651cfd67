/**
 * Hides the effects of `consul reload` from a registrar that polls a Consul agent. A reload removes all services and
 * checks ("items"), and takes seconds to add them back. Meanwhile a failing service can look healthy, because its check
 * is missing.
 *
 * An item that a poll lacks is "missing", and keeps its last state during a wait (grace period) of several polls. If
 * the item has not returned by the end of the wait, it is "lost".
 */
import type { ListedCheck, ListedService } from "./agent-state.ts";
import { checkItem, itemsOf, provesReload, serviceItem } from "./poll-items.ts";
import type { Items } from "./possible-reload.ts";
import { ReloadWaits } from "./reload-waits.ts";

export interface ConsulSnapshot {
  /** All services, including Connect's proxies and gateways. */
  readonly services: readonly ListedService[];
  readonly checks: readonly ListedCheck[];
}

/** Consul's services and checks as they would be without its reloads. */
export class SteadyView {
  /** The last known state of each service, by id. The state is undefined if no poll has listed the service yet. */
  readonly #services = new Map<string, ListedService | undefined>();
  readonly #checks = new Map<string, ListedCheck>();
  /** The items in the last poll. */
  #present: Items = new Set();
  /** The waits for missing items, and for new services whose checks may still be loading. */
  readonly #waits = new ReloadWaits();

  /** Whether further polls may change the view, even if Consul's lists stay the same. */
  get hasPendingChanges(): boolean {
    return this.#waits.hasAny;
  }

  /** The caller asks Consul whether each lost service exists, and calls `resetGracePeriod` if so, or else `forget`. */
  get lostServiceIds(): string[] {
    return [...this.#services.keys()].filter((id) => this.#waits.isLost(serviceItem(id)));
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
    const difference = {
      missing: new Set(knownItems.filter((item) => !present.has(item))),
      hasGained: [...present].some((item) => !presentBefore.has(item)),
      isCertainReload: provesReload(this.#checks.values(), presentBefore, present),
    };
    const newServiceIds = services.filter(({ ID }) => this.#services.get(ID) === undefined).map(({ ID }) => ID);
    this.#waits.observe(difference, present, newServiceIds);

    // Only the listed items are overwritten, so the missing ones keep their last state.
    for (const service of services) this.#services.set(service.ID, service);
    for (const check of checks) this.#checks.set(check.CheckID, check);
    this.#present = present;
    this.#dropLostChecks();
    // Show each new service whose checks can no longer be loading.
    this.#waits.releaseNewServices();
  }

  /** Removes lost services, after Consul has confirmed that they are gone. */
  forget(ids: readonly string[]): void {
    for (const id of ids) {
      this.#services.delete(id);
      this.#waits.forgetService(id);
    }
    this.#dropLostChecks();
    this.#waits.releaseNewServices();
  }

  /**
   * Cancels the waits of a lost service and its checks, after Consul has confirmed that the service exists. If the next
   * poll still lacks these items, a new wait starts.
   */
  resetGracePeriod(id: string): void {
    this.#waits.cancel(serviceItem(id));
    for (const { CheckID, ServiceID } of this.#checks.values())
      if (ServiceID === id) this.#waits.cancel(checkItem(CheckID));
  }

  /** Returns the view. It includes the missing items, but not the new services whose checks may still be loading. */
  snapshot(): ConsulSnapshot {
    const services = [...this.#services].flatMap(([id, it]) =>
      it === undefined || this.#waits.isHeldBack(id) ? [] : it,
    );
    return { services, checks: [...this.#checks.values()] };
  }

  #dropLostChecks(): void {
    for (const { CheckID, ServiceID } of this.#checks.values()) {
      if (!this.#waits.isLost(checkItem(CheckID))) continue;
      // If the check's service is missing too, keep the check until the service is removed. Otherwise a failing service
      // would remain in the view without its check, and look healthy.
      if (this.#waits.isMissing(serviceItem(ServiceID))) continue;
      this.#checks.delete(CheckID);
      this.#waits.cancel(checkItem(CheckID));
    }
  }
}
