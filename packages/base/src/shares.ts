/**
 * Who has how much of a budget that callers share. One caller may fill the budget while no other needs it, and then gives way. An item
 * that several callers hold counts for one of them.
 */

interface Held {
  payer: string;
  /** How often each caller holds the item. */
  readonly holders: Map<string, number>;
}

export class Shares<Item> {
  readonly #held = new Map<Item, Held>();
  /** By caller, the items that count for it, the oldest first. */
  readonly #paid = new Map<string, Set<Item>>();

  get size(): number {
    return this.#held.size;
  }

  has(item: Item): boolean {
    return this.#held.has(item);
  }

  itemsOf(share: string): ReadonlySet<Item> {
    return this.#paid.get(share) ?? new Set();
  }

  /** The caller for which the item counts. */
  payerOf(item: Item): string | undefined {
    return this.#held.get(item)?.payer;
  }

  hold(item: Item, share: string): void {
    const held = this.#held.get(item);
    if (held !== undefined) return void held.holders.set(share, (held.holders.get(share) ?? 0) + 1);
    this.#held.set(item, { payer: share, holders: new Map([[share, 1]]) });
    this.#charge(item, share);
  }

  /** Undoes one `hold`. */
  release(item: Item, share: string): void {
    const held = this.#held.get(item);
    const times = held?.holders.get(share);
    if (held === undefined || times === undefined) return;
    if (times > 1) return void held.holders.set(share, times - 1);
    held.holders.delete(share);
    const [next] = held.holders.keys();
    if (next === undefined) this.delete(item);
    else if (held.payer === share) this.#pass(item, held, next);
  }

  /** Takes the item from all its holders. */
  delete(item: Item): void {
    const held = this.#held.get(item);
    if (held === undefined) return;
    this.#held.delete(item);
    this.#discharge(item, held.payer);
  }

  /**
   * The item that is to make room for this caller in a full budget: the oldest of the caller with the most. Undefined if this caller
   * has its share. An item that a caller with fewer also holds passes to that one, so nobody loses it for the greed of another.
   */
  loserFor(share: string): Item | undefined {
    for (;;) {
      let most = this.itemsOf(share);
      for (const items of this.#paid.values()) if (items.size > most.size) most = items;
      const [oldest] = most;
      const held = oldest === undefined ? undefined : this.#held.get(oldest);
      if (oldest === undefined || held === undefined || most.size <= this.itemsOf(share).size + 1) return undefined;
      const modest = [...held.holders.keys()].find((holder) => this.itemsOf(holder).size + 1 < most.size);
      if (modest === undefined) return oldest;
      this.#pass(oldest, held, modest);
    }
  }

  #pass(item: Item, held: Held, to: string): void {
    this.#discharge(item, held.payer);
    held.payer = to;
    this.#charge(item, to);
  }

  #charge(item: Item, share: string): void {
    this.#paid.set(share, (this.#paid.get(share) ?? new Set<Item>()).add(item));
  }

  #discharge(item: Item, share: string): void {
    const items = this.#paid.get(share);
    items?.delete(item);
    if (items?.size === 0) this.#paid.delete(share);
  }
}
