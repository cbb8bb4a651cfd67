/**
 * The apps that this agent has yet to push to one subscribing agent: those that have changed, and newly subscribed apps
 * whose initial state is due. The queue holds only names and times. An app's state is read when it is sent, so ten
 * changes of a queued app result in one message.
 */

/** If a subscriber to all apps has more unsent changes than this, it is disconnected and starts over. */
const CHANGED_MAX = 1_000_000;
/**
 * Up to this many initial states probably belong to a client's first lookup, so they do not wait behind subscribers
 * that are loading thousands.
 */
const URGENT_FIRSTS_MAX = 4;

export class UpdateQueue {
  /** The time of each app's oldest unsent change, with the oldest first. */
  readonly #changed = new Map<string, number>();
  /** The same for changes that were throttled before being queued. Their old times would break `#changed`'s order. */
  readonly #late = new Map<string, number>();
  readonly #initialStates = new Set<string>();

  get lateChanges(): ReadonlyMap<string, number> {
    return this.#late;
  }

  get isOverflowing(): boolean {
    return this.#changed.size > CHANGED_MAX;
  }

  get hasInitialStates(): boolean {
    return this.#initialStates.size > 0;
  }

  get hasUrgentInitialStates(): boolean {
    return this.hasInitialStates && this.#initialStates.size <= URGENT_FIRSTS_MAX;
  }

  get hasUrgentApps(): boolean {
    return this.#changed.size + this.#late.size > 0 || this.hasUrgentInitialStates;
  }

  /** How long the oldest change has waited, apart from `lateChanges`. */
  lagMs(nowMs: number): number {
    const [oldestMs = nowMs] = this.#changed.values();
    return nowMs - oldestMs;
  }

  has(app: string): boolean {
    return this.#initialStates.has(app) || this.hasChange(app);
  }

  hasChange(app: string): boolean {
    return this.#changed.has(app) || this.#late.has(app);
  }

  addChange(app: string, sinceMs: number, isLate: boolean): void {
    if (isLate) this.#late.set(app, sinceMs);
    else this.#changed.set(app, sinceMs);
  }

  addInitialState(app: string): void {
    this.#initialStates.add(app);
  }

  /** Late changes go first, then other changes, and then initial states if only a few are waiting. */
  nextUrgentApp(): string | undefined {
    const [changed] = this.#late.size > 0 ? this.#late.keys() : this.#changed.keys();
    if (changed !== undefined) return changed;
    return this.hasUrgentInitialStates ? this.nextInitialState() : undefined;
  }

  nextInitialState(): string | undefined {
    const [app] = this.#initialStates;
    return app;
  }

  /** Returns the time of the app's oldest unsent change, if it had one. */
  remove(app: string): number | undefined {
    const sinceMs = this.#changed.get(app) ?? this.#late.get(app);
    this.#changed.delete(app);
    this.#late.delete(app);
    this.#initialStates.delete(app);
    return sinceMs;
  }

  clear(): void {
    this.#changed.clear();
    this.#late.clear();
    this.#initialStates.clear();
  }
}
