/**
 * A reload of Consul takes all services and checks away, and puts them back one by one, the checks of programs last. With hundreds, that
 * takes seconds, and no list says so. Meanwhile a failing service looks healthy. This tells such a time from a real loss.
 */
import type { ListedCheck } from "./agent-state.js";

/** The ids of an agent's services and checks. */
export type Parts = ReadonlySet<string>;

/** A loss counts after so many further looks without a sign of a reload. */
const CALM_LOOKS = 3;
/** Deploys take fewer parts away between two looks. */
const LOST_AT_ONCE = 20;

export function partsOf(services: Iterable<string>, checks: readonly ListedCheck[] = []): Parts {
  return new Set([...[...services].map((id) => `service ${id}`), ...checks.map(({ CheckID }) => `check ${CheckID}`)]);
}

export function lostOf(known: Parts, now: Parts): Parts {
  return new Set([...known].filter((part) => !now.has(part)));
}

/** `losses` has what each look has lacked, the newest last. */
export function isSettled(losses: readonly Parts[]): boolean {
  const recent = losses.slice(-1 - CALM_LOOKS);
  if (recent.slice(-2).every(({ size }) => size === 0)) return true;
  const isCalm = (now: Parts, at: number): boolean => {
    const before = recent[at - 1] ?? now;
    return lostOf(before, now).size === 0 && now.size - before.size < LOST_AT_ONCE;
  };
  return recent.length > CALM_LOOKS && recent.every(isCalm);
}
