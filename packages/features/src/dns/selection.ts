/**
 * Picks and orders the records of a DNS response, which may be too small for all machines. `interleave` mixes the
 * regions, `stableOrder` gives each client a consistent order of machines, and `Rotation` varies the order from one
 * response to the next to spread the load.
 */
import { hash32, type Rng } from "@patina/base";

/** Takes records from each region in turn, nearest first, so that one large region cannot fill the whole response. */
export function interleave<T>(byRegion: readonly (readonly T[])[], recordsMax: number): readonly T[] {
  const [only] = byRegion;
  if (byRegion.length === 1 && only !== undefined && only.length <= recordsMax) return only;
  const selected: T[] = [];
  for (let place = 0; place < recordsMax && selected.length < recordsMax; place++) {
    for (const records of byRegion) {
      const record = records[place];
      if (record !== undefined && selected.length < recordsMax) selected.push(record);
    }
  }
  return selected;
}

/**
 * Sorts items by rendezvous hashing, so that one client gets the same order from every agent while different clients
 * get different orders. A proxy takes a server down as soon as a response omits it, so the proxy's subset of the
 * machines must change only when the machines do.
 */
export function stableOrder<T extends { readonly key: string }>(items: readonly T[], client: string): T[] {
  return items
    .map((item) => ({ item, score: hash32(`${client} ${item.key}`) }))
    .sort((a, b) => a.score - b.score)
    .map(({ item }) => item);
}

/**
 * Orders records so that each machine comes first in turn, with the others in random order. Clients often use only the
 * first record. With a purely random order, some of 40 machines would often never come first in 200 responses.
 */
export class Rotation<T> {
  readonly #items: readonly T[];
  /** Each response shuffles only as many entries as it needs, so that its cost does not grow with the app's size. */
  readonly #pool: T[];

  /** The items must be distinct. */
  constructor(items: readonly T[]) {
    this.#items = items;
    this.#pool = [...items];
  }

  get size(): number {
    return this.#items.length;
  }

  /** Returns up to `count` items. `turn` selects the first, and a partial Fisher-Yates shuffle draws the others. */
  take(count: number, turn: number, rng: Pick<Rng, "u32">): T[] {
    const pool = this.#pool;
    const first = this.#items[turn % pool.length];
    if (first === undefined) return [];
    const taken: T[] = [first];
    for (let at = 0; at < pool.length && taken.length < count; at++) {
      const other = at + (rng.u32() % (pool.length - at));
      const drawn = pool[other] as T;
      pool[other] = pool[at] as T;
      pool[at] = drawn;
      if (drawn !== first) taken.push(drawn);
    }
    return taken;
  }
}
