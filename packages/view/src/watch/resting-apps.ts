/**
 * Works off changed apps, and lets an app whose turn was long rest before its next one. A large app that changes all the time so
 * takes a fifth of the agent's time, and no other app waits through its rests.
 */
import { Backlog } from "../backlog.js";
import type { Cancel, Clock } from "../clock.js";

/** An app rests this many times as long as its turn took. */
const REST_FACTOR = 4;
/** A process that was frozen in the middle of a turn must not keep that app waiting for four times as long. */
const REST_MAX_MS = 1000;

export class RestingApps {
  readonly #clock: Clock;
  readonly #work: (app: string) => void;
  readonly #backlog: Backlog;
  readonly #resting = new Map<string, { readonly cancel: Cancel; isDue: boolean }>();

  /** `work` must not throw. After its turn every app rests for at least `gapMs`. */
  constructor(clock: Clock, gapMs: number, work: (app: string) => void) {
    this.#clock = clock;
    this.#work = work;
    this.#backlog = new Backlog({ clock, work: (app) => this.#turn(app, gapMs) });
  }

  add(app: string): void {
    const resting = this.#resting.get(app);
    if (resting === undefined) this.#backlog.add(app);
    else resting.isDue = true;
  }

  clear(): void {
    this.#backlog.clear();
    for (const { cancel } of this.#resting.values()) cancel();
    this.#resting.clear();
  }

  #turn(app: string, gapMs: number): void {
    const beganMs = this.#clock.monotonicMs();
    this.#work(app);
    const restMs = Math.max(gapMs, Math.min(REST_MAX_MS, (this.#clock.monotonicMs() - beganMs) * REST_FACTOR));
    const cancel = this.#clock.after(restMs, () => {
      this.#resting.delete(app);
      if (resting.isDue) this.#backlog.add(app);
    });
    const resting = { cancel, isDue: this.#backlog.delete(app) }; // Its own turn may have asked for another.
    this.#resting.set(app, resting);
  }
}
