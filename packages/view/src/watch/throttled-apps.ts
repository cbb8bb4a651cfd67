/**
 * Processes changed apps, for example to update their watchers, and rate-limits each app separately. After its turn, an
 * app has a cooldown in proportion to the time that the turn took. A large app that changes constantly therefore uses
 * about a fifth of the agent's time, and no other app has to wait for its cooldown.
 */
import { Backlog } from "../backlog.ts";
import type { Cancel, Clock } from "../clock.ts";

/** An app's cooldown is this multiple of the time that its turn took. */
const COOLDOWN_FACTOR = 4;
/** A process that was frozen in the middle of a turn must not keep that app waiting for four times as long. */
const COOLDOWN_MAX_MS = 1000;

export class ThrottledApps {
  readonly #clock: Clock;
  readonly #work: (app: string) => void;
  readonly #backlog: Backlog;
  /**
   * The apps that are cooling down. `isDue` means that the app has changed again, and needs another turn afterwards.
   */
  readonly #cooldowns = new Map<string, { readonly cancel: Cancel; isDue: boolean }>();

  /** `work` must not throw. `gapMs` is the shortest cooldown. */
  constructor(clock: Clock, gapMs: number, work: (app: string) => void) {
    this.#clock = clock;
    this.#work = work;
    this.#backlog = new Backlog({ clock, work: (app) => this.#turn(app, gapMs) });
  }

  add(app: string): void {
    const cooldown = this.#cooldowns.get(app);
    if (cooldown === undefined) this.#backlog.add(app);
    else cooldown.isDue = true;
  }

  clear(): void {
    this.#backlog.clear();
    for (const { cancel } of this.#cooldowns.values()) cancel();
    this.#cooldowns.clear();
  }

  #turn(app: string, gapMs: number): void {
    const beganMs = this.#clock.monotonicMs();
    this.#work(app);
    const cooldownMs = Math.max(
      gapMs,
      Math.min(COOLDOWN_MAX_MS, (this.#clock.monotonicMs() - beganMs) * COOLDOWN_FACTOR),
    );
    const cancel = this.#clock.after(cooldownMs, () => {
      this.#cooldowns.delete(app);
      if (cooldown.isDue) this.#backlog.add(app);
    });
    const cooldown = { cancel, isDue: this.#backlog.delete(app) }; // `work` may have queued the same app again.
    this.#cooldowns.set(app, cooldown);
  }
}
