/**
 * The DNS server caches what each name resolves to until the name's app changes. But the data about an app may be valid
 * only for a while, so some names must be resolved again at a given time even without a change. This class tracks those
 * times. It has no timer: the caller must call `forEachExpired` by `nextCheckMs`.
 */
import type { PublishedName } from "./published-names.js";

/** The shortest interval between checks for expired names, because each check scans all names that can expire. */
const EXPIRY_STEP_MS = 50;
const NEVER = Infinity;

export class NameExpiry {
  readonly #expiresAtMs = new Map<PublishedName, number>();
  #nextCheckMs = NEVER;

  get nextCheckMs(): number {
    return this.#nextCheckMs;
  }

  set(name: PublishedName, atMs: number): void {
    if (atMs !== NEVER) this.#expiresAtMs.set(name, atMs);
    this.#nextCheckMs = Math.min(this.#nextCheckMs, atMs);
  }

  delete(name: PublishedName): void {
    this.#expiresAtMs.delete(name);
  }

  /** Does nothing before `nextCheckMs`. `onExpired` must `delete` the name, or a later check reports it again. */
  forEachExpired(nowMs: number, onExpired: (name: PublishedName) => void): void {
    if (nowMs < this.#nextCheckMs) return;
    let earliestMs = NEVER;
    for (const [name, atMs] of this.#expiresAtMs) {
      if (atMs <= nowMs) onExpired(name);
      else earliestMs = Math.min(earliestMs, atMs);
    }
    this.#nextCheckMs = Math.max(earliestMs, nowMs + EXPIRY_STEP_MS);
  }
}
