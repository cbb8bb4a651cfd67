/** A number of places, and the runs that wait for one. Callers take turns, so that one with many queries does not hold up the others. */
export class Lane {
  /** By caller. A caller that is served, or gives up a place, goes to the end. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** The caller of each place that is taken. */
  readonly #holders: string[] = [];
  readonly #places: number;

  constructor(places: number) {
    this.#places = places;
  }

  get isAwaited(): boolean {
    return this.#waiting.size > 0;
  }

  tryEnter(share: string): boolean {
    if (this.#holders.length === this.#places) return false;
    this.#holders.push(share);
    return true;
  }

  async enter(share: string): Promise<void> {
    if (this.tryEnter(share)) return;
    const own = this.#waiting.get(share) ?? [];
    this.#waiting.set(share, own);
    await new Promise<void>((resolve) => own.push(resolve));
  }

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
    const own = this.#waiting.get(share) ?? [];
    this.#waiting.delete(share);
    if (own.length > 0) this.#waiting.set(share, own);
  }
}
