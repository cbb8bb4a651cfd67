/** Chooses and orders the records of an answer. */
import { hash32, type Rng } from "@patina/base";

/** `byRegion` has the nearest region first. The regions take turns, so that a large one does not fill the answer. */
export function select<T>(byRegion: readonly (readonly T[])[], recordsMax: number): readonly T[] {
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
 * The same order for one client at every agent, and another one for the next client (rendezvous hashing). A proxy takes a
 * server down as soon as an answer lacks it, so its share must change only when machines do.
 */
export function stableOrder<T extends { readonly key: string }>(items: readonly T[], client: string): T[] {
  return items
    .map((item) => ({ item, score: hash32(`${client} ${item.key}`) }))
    .sort((a, b) => a.score - b.score)
    .map(({ item }) => item);
}

/**
 * Clients often use the first record only, so the first place goes to each machine in turn: by chance alone, some of 40 machines
 * would often miss it in 200 answers. All other places are random.
 */
export class Rotation<T> {
  readonly #items: readonly T[];
  /** Shuffled a little further by each answer, so that an answer costs no more for a large app. */
  readonly #pool: T[];

  /** The items differ from each other. */
  constructor(items: readonly T[]) {
    this.#items = items;
    this.#pool = [...items];
  }

  get size(): number {
    return this.#items.length;
  }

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
