/**
 * Tracks the DNS names that must be resolved again at a given time, even if no change is reported. For example, the app
 * state behind a name may be valid only for a while. There is no timer here: `name-sync.ts` calls `forEachExpired`
 * whenever it sends updates, and arranges to do so again by `nextCheckMs`.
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
