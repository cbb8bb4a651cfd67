/**
 * Patina can mirror a Consul agent's services by polling that agent. `consul reload` briefly removes all services and
 * checks, which must not be mistaken for their deregistration. This file represents a poll as a set of "items", one for
 * each service and each check, and recognises a reload from two consecutive polls.
 */
import type { ListedCheck, ListedService } from "./agent-state.ts";
import { type Items, LOST_AT_ONCE } from "./possible-reload.ts";

export const serviceItem = (id: string): string => `service ${id}`;
export const checkItem = (id: string): string => `check ${id}`;

export function itemsOf(services: readonly ListedService[], checks: readonly ListedCheck[]): Items {
  return new Set([...services.map(({ ID }) => serviceItem(ID)), ...checks.map(({ CheckID }) => checkItem(CheckID))]);
}

/**
 * A reload is certain if many checks (`LOST_AT_ONCE`) have come or gone while their services stayed. A service that
 * crashes or is deregistered disappears together with its checks.
 */
export function provesReload(knownChecks: Iterable<ListedCheck>, previousPoll: Items, poll: Items): boolean {
  const reloadedChecks = [...knownChecks].filter(({ CheckID, ServiceID }) => {
    const check = checkItem(CheckID);
    const service = serviceItem(ServiceID);
    const hasComeOrGone = previousPoll.has(check) !== poll.has(check);
    return hasComeOrGone && previousPoll.has(service) && poll.has(service);
  });
  return reloadedChecks.length >= LOST_AT_ONCE;
}
