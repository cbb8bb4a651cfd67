/**
 * Tracks what a registrar is waiting for while its Consul agent may be reloading. `consul reload` removes all services
 * and checks ("items"), and takes seconds to add them back. Two things therefore have to wait:
 *
 * - A missing item does not count as lost yet, because it may return.
 * - A new service that appears while items are missing is held back, because its checks may still be loading. Normally
 *   nothing is missing, so a new service is reported right after the poll in which it appears.
 *
 * Each wait is a `PossibleReload`, which is over after three consecutive polls without a sign of a reload.
 */
import { serviceItem } from "./poll-items.ts";
import { type Items, type PollDifference, PossibleReload } from "./possible-reload.ts";

export class ReloadWaits {
  readonly #waitByMissingItem = new Map<string, PossibleReload>();
  readonly #waitByNewService = new Map<string, PossibleReload>();

  get hasAny(): boolean {
    return this.#waitByMissingItem.size + this.#waitByNewService.size > 0;
  }

  /** Takes in one poll. `present` has the items that the poll lists, and `poll.missing` the known items it lacks. */
  observe(poll: Omit<PollDifference, "lostCount">, present: Items, newServiceIds: readonly string[]): void {
    const newlyMissing = [...poll.missing].filter((item) => !this.isMissing(item));
    this.#advanceWaits({ ...poll, lostCount: newlyMissing.length }, present);
    // Everything that went missing or appeared in this poll shares one new wait.
    const wait = new PossibleReload(poll.missing);
    for (const item of newlyMissing) this.#waitByMissingItem.set(item, wait);
    for (const id of newServiceIds) this.#waitByNewService.set(id, wait);
  }

  /** Stops waiting for the items that have returned, and shows this poll to the remaining waits. */
  #advanceWaits(difference: PollDifference, present: Items): void {
    for (const item of present) this.#waitByMissingItem.delete(item);
    // Many items can share one wait, which must count this poll only once.
    const waits = new Set([...this.#waitByMissingItem.values(), ...this.#waitByNewService.values()]);
    for (const wait of waits) wait.observe(difference, present);
  }

  isMissing(item: string): boolean {
    return this.#waitByMissingItem.has(item);
  }

  /** Whether the item is missing, and its wait is over. */
  isLost(item: string): boolean {
    return this.#waitByMissingItem.get(item)?.isOver === true;
  }

  isHeldBack(serviceId: string): boolean {
    return this.#waitByNewService.has(serviceId);
  }

  cancel(missingItem: string): void {
    this.#waitByMissingItem.delete(missingItem);
  }

  forgetService(id: string): void {
    this.#waitByNewService.delete(id);
    this.#waitByMissingItem.delete(serviceItem(id));
  }

  /**
   * Stops holding back a new service once its wait is over, or none of the items that it awaits is missing any more.
   */
  releaseNewServices(): void {
    for (const [id, wait] of this.#waitByNewService) {
      const mayStillBeReloading = wait.waitsFor((item) => this.isMissing(item));
      if (!mayStillBeReloading) this.#waitByNewService.delete(id);
    }
  }
}
