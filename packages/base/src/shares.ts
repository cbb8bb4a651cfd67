/**
 * Shares a limited resource, such as connections or watches, fairly between clients. One client may use the whole limit
 * while nobody else needs it. Once the limit is reached, the code that enforces it calls `itemToEvictFor`, which picks
 * an item of the client that has the most.
 *
 * Several clients can hold the same item, such as a subscription to one app. The item is then charged to only one of
 * them, its payer.
 */

interface Held {
  payer: string;
  /** How many times each client holds the item. */
  readonly holders: Map<string, number>;
}

export class FairShares<Item> {
  readonly #held = new Map<Item, Held>();
  /** The items that are charged to each client, oldest first. */
  readonly #paid = new Map<string, Set<Item>>();

  get size(): number {
    return this.#held.size;
  }

  has(item: Item): boolean {
    return this.#held.has(item);
  }

  itemsOf(client: string): ReadonlySet<Item> {
    return this.#paid.get(client) ?? new Set();
  }

  /** The client that the item is charged to. */
  payerOf(item: Item): string | undefined {
    return this.#held.get(item)?.payer;
  }

  hold(item: Item, client: string): void {
    const held = this.#held.get(item);
    if (held !== undefined) return void held.holders.set(client, (held.holders.get(client) ?? 0) + 1);
    this.#held.set(item, { payer: client, holders: new Map([[client, 1]]) });
    this.#charge(item, client);
  }

  /** Undoes one `hold`. */
  release(item: Item, client: string): void {
    const held = this.#held.get(item);
    const times = held?.holders.get(client);
    if (held === undefined || times === undefined) return;
    if (times > 1) return void held.holders.set(client, times - 1);
    held.holders.delete(client);
    const [next] = held.holders.keys();
    if (next === undefined) this.delete(item);
    else if (held.payer === client) this.#changePayer(item, held, next);
  }

  /** Removes the item for all its holders. */
  delete(item: Item): void {
    const held = this.#held.get(item);
    if (held === undefined) return;
    this.#held.delete(item);
    this.#discharge(item, held.payer);
  }

  /**
   * Chooses the item to drop so that this client can add one: the oldest item of the client that has the most. Returns
   * undefined if this client already has its fair share.
   *
   * If a client with fewer items also holds the chosen item, the item is charged to that client instead, and the search
   * starts again. A light user therefore never loses an item merely because a heavy user shares it.
   */
  itemToEvictFor(client: string): Item | undefined {
    for (;;) {
      let most = this.itemsOf(client);
      for (const items of this.#paid.values()) if (items.size > most.size) most = items;
      const [oldest] = most;
      const held = oldest === undefined ? undefined : this.#held.get(oldest);
      // If the largest share is only one item ahead of this client's, an eviction would merely swap their places.
      if (oldest === undefined || held === undefined || most.size <= this.itemsOf(client).size + 1) return undefined;
      const smallerHolder = [...held.holders.keys()].find((holder) => this.itemsOf(holder).size + 1 < most.size);
      if (smallerHolder === undefined) return oldest;
      this.#changePayer(oldest, held, smallerHolder);
    }
  }

  #changePayer(item: Item, held: Held, to: string): void {
    this.#discharge(item, held.payer);
    held.payer = to;
    this.#charge(item, to);
  }

  #charge(item: Item, client: string): void {
    this.#paid.set(client, (this.#paid.get(client) ?? new Set<Item>()).add(item));
  }

  #discharge(item: Item, client: string): void {
    const items = this.#paid.get(client);
    items?.delete(item);
    if (items?.size === 0) this.#paid.delete(client);
  }
}
