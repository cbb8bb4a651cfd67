/**
 * Represents one poll of a Consul agent as a set of "items", one for each service and each check, so that polls are
 * easy to compare. It also recognises the difference between two polls that only `consul reload` can cause.
 */
import type { ListedCheck, ListedService } from "./agent-state.js";
import { type Items, LOST_AT_ONCE } from "./possible-reload.js";

export const serviceItem = (id: string): string => `service ${id}`;
export const checkItem = (id: string): string => `check ${id}`;

export function itemsOf(services: readonly ListedService[], checks: readonly ListedCheck[]): Items {
  return new Set([...services.map(({ ID }) => serviceItem(ID)), ...checks.map(({ CheckID }) => checkItem(CheckID))]);
}

/** A reload is certain if many checks have come or gone while their services stayed. */
export function provesReload(knownChecks: Iterable<ListedCheck>, previousPoll: Items, poll: Items): boolean {
  const reloadedChecks = [...knownChecks].filter(({ CheckID, ServiceID }) => {
    const check = checkItem(CheckID);
    const service = serviceItem(ServiceID);
    const hasComeOrGone = previousPoll.has(check) !== poll.has(check);
    return hasComeOrGone && previousPoll.has(service) && poll.has(service);
  });
  return reloadedChecks.length >= LOST_AT_ONCE;
}
