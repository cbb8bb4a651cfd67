/**
 * A semaphore that is fair to callers, with which `RunPool` limits how many live queries run at the same time. A lane
 * has a fixed number of slots, and a queue for each caller, identified by `share`. Callers take turns, so that one with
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

  tryEnter(share: string): boolean {
    if (this.#holders.length === this.#slots) return false;
    this.#holders.push(share);
    return true;
  }

  async enter(share: string): Promise<void> {
    if (this.tryEnter(share)) return;
    const callerQueue = this.#waiting.get(share) ?? [];
    this.#waiting.set(share, callerQueue);
    await new Promise<void>((resolve) => callerQueue.push(resolve));
  }

  /** Releases a slot, and passes it on, preferably to a caller that has none. */
  leave(share: string): void {
    this.#holders.splice(this.#holders.indexOf(share), 1);
    this.#moveToEnd(share);
    const shares = [...this.#waiting.keys()];
    const next = shares.find((it) => !this.#holders.includes(it)) ?? shares[0];
    if (next === undefined) return;
    this.#holders.push(next);
    this.#waiting.get(next)?.shift()?.();
    this.#moveToEnd(next);
  }

  #moveToEnd(share: string): void {
    const callerQueue = this.#waiting.get(share) ?? [];
    this.#waiting.delete(share);
    if (callerQueue.length > 0) this.#waiting.set(share, callerQueue);
  }
}
