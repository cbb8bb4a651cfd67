/**
 * Shares a limited resource, such as connections or watches, fairly between clients. One client may use the whole limit
 * while nobody else needs it. Once the limit is reached, the code that enforces it calls `itemToEvictFor`, which picks
 * an item of the client that has the most.
 *
 * Several clients can hold the same item, such as a subscription to one app. The item is then charged to only one of
 * them, its payer.
 */

interface Entry {
  payer: string;
  /** How many times each client holds the item. */
  readonly holders: Map<string, number>;
}

export class FairShares<Item> {
  readonly #entries = new Map<Item, Entry>();
  /** The items that are charged to each client, oldest first. */
  readonly #itemsByPayer = new Map<string, Set<Item>>();

  get size(): number {
    return this.#entries.size;
  }

  has(item: Item): boolean {
    return this.#entries.has(item);
  }

  /** The items that are charged to the client. It may hold further items, for which other clients pay. */
  itemsOf(client: string): ReadonlySet<Item> {
    return this.#itemsByPayer.get(client) ?? new Set();
  }

  /** The client that the item is charged to. */
  payerOf(item: Item): string | undefined {
    return this.#entries.get(item)?.payer;
  }

  hold(item: Item, client: string): void {
    const entry = this.#entries.get(item);
    if (entry !== undefined) return void entry.holders.set(client, (entry.holders.get(client) ?? 0) + 1);
    this.#entries.set(item, { payer: client, holders: new Map([[client, 1]]) });
    this.#charge(item, client);
  }

  /** Undoes one `hold`. */
  release(item: Item, client: string): void {
    const entry = this.#entries.get(item);
    const times = entry?.holders.get(client);
    if (entry === undefined || times === undefined) return;
    if (times > 1) return void entry.holders.set(client, times - 1);
    entry.holders.delete(client);
    const [remainingHolder] = entry.holders.keys();
    if (remainingHolder === undefined) this.delete(item);
    else if (entry.payer === client) this.#changePayer(item, entry, remainingHolder);
  }

  /** Removes the item for all its holders. */
  delete(item: Item): void {
    const entry = this.#entries.get(item);
    if (entry === undefined) return;
    this.#entries.delete(item);
    this.#discharge(item, entry.payer);
  }

  /**
   * Chooses the item to evict so that this client can add one: the oldest item of the client that has the most. Returns
   * undefined if this client already has its fair share.
   *
   * If a client with fewer items also holds the chosen item, the item is charged to that client instead, and the search
   * starts again. A light user therefore never loses an item merely because a heavy user shares it.
   */
  itemToEvictFor(client: string): Item | undefined {
    for (;;) {
      const clientShare = this.itemsOf(client);
      let largestShare = clientShare;
      for (const items of this.#itemsByPayer.values()) if (items.size > largestShare.size) largestShare = items;
      if (!isUnfair(largestShare, clientShare)) return undefined;

      const [oldest] = largestShare;
      if (oldest === undefined) return undefined;
      const entry = this.#entries.get(oldest);
      if (entry === undefined) return undefined;
      const smallerHolder = [...entry.holders.keys()].find((holder) => isUnfair(largestShare, this.itemsOf(holder)));
      if (smallerHolder === undefined) return oldest;
      this.#changePayer(oldest, entry, smallerHolder);
    }
  }

  #changePayer(item: Item, entry: Entry, to: string): void {
    this.#discharge(item, entry.payer);
    entry.payer = to;
    this.#charge(item, to);
  }

  #charge(item: Item, client: string): void {
    this.#itemsByPayer.set(client, (this.#itemsByPayer.get(client) ?? new Set<Item>()).add(item));
  }

  #discharge(item: Item, client: string): void {
    const items = this.#itemsByPayer.get(client);
    items?.delete(item);
    if (items?.size === 0) this.#itemsByPayer.delete(client);
  }
}

/** A lead of one item is fair. With shares of 3 and 2, moving an item would merely swap the clients' places. */
function isUnfair(larger: ReadonlySet<unknown>, smaller: ReadonlySet<unknown>): boolean {
  return larger.size > smaller.size + 1;
}
