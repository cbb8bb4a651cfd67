/**
 * A semaphore that is fair to callers, with which `RunPool` limits how many live queries run at the same time. A lane
 * has a fixed number of slots, and a queue for each caller. Callers take turns, so that one with
 * many queries does not hold up the others.
 */
export class Lane {
  /** The waiting runs of each caller. A caller moves to the end of the map when it gets or releases a slot. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** The caller of each occupied slot. */
  readonly #holders: string[] = [];
  readonly #slots: number;

  constructor(slots: number) {
    this.#slots = slots;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  tryEnter(caller: string): boolean {
    if (this.#holders.length === this.#slots) return false;
    this.#holders.push(caller);
    return true;
  }

  async enter(caller: string): Promise<void> {
    if (this.tryEnter(caller)) return;
    const callerQueue = this.#waiting.get(caller) ?? [];
    this.#waiting.set(caller, callerQueue);
    await new Promise<void>((resolve) => callerQueue.push(resolve));
  }

  /** Releases a slot, and passes it on, preferably to a caller that has none. */
  leave(caller: string): void {
    this.#holders.splice(this.#holders.indexOf(caller), 1);
    this.#moveToEnd(caller);
    const callers = [...this.#waiting.keys()];
    const next = callers.find((it) => !this.#holders.includes(it)) ?? callers[0];
    if (next === undefined) return;
    this.#holders.push(next);
    this.#waiting.get(next)?.shift()?.();
    this.#moveToEnd(next);
  }

  #moveToEnd(caller: string): void {
    const callerQueue = this.#waiting.get(caller) ?? [];
    this.#waiting.delete(caller);
    if (callerQueue.length > 0) this.#waiting.set(caller, callerQueue);
  }
}
