/**
 * Chooses which SRV records a client gets when an app has more machines than a DNS response can hold. A client keeps
 * getting the same machines, because a proxy takes a server down as soon as a response omits it.
 */
import { LRUCache } from "lru-cache";
import { type SrvRecord, type SrvRecordSet, withSrvWeight } from "./records.js";
import { interleave, stableOrder } from "./selection.js";
import { chooseWithShares } from "./srv-shares.js";
import { srvWeights } from "./weights.js";

/**
 * How many SRV subsets are cached, one per client and name. The least recently used is evicted and later recomputed.
 */
const SUBSETS_MAX = 10_000;

export class SrvSubsets {
  readonly #recordsMax: number;
  readonly #cache = new LRUCache<string, readonly SrvRecord[]>({ max: SUBSETS_MAX });

  constructor(recordsMax: number) {
    this.#recordsMax = recordsMax;
  }

  /** `set` has all SRV records of one name, and `client` is the client's address. */
  forClient(set: SrvRecordSet, client: string): readonly SrvRecord[] {
    const key = `${set.id} ${client}`;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    const subset = this.#choose(set, client);
    this.#cache.set(key, subset);
    return subset;
  }

  #choose(set: SrvRecordSet, client: string): readonly SrvRecord[] {
    const { isWeighted: hasMachineWeights, seats: regionWeights } = set;
    const byRegion = set.byRegion.map((services) => stableOrder(services, client));
    const needsWeights = hasMachineWeights || regionWeights !== undefined;
    if (!needsWeights) return interleave(byRegion, this.#recordsMax);

    // Work out each chosen record's share of the traffic, and express the shares as SRV's integer weights.
    const chosen = chooseWithShares(byRegion, regionWeights, this.#recordsMax);
    const weights = srvWeights(chosen.map(({ share }) => share));
    return chosen.map(({ service }, at) => withSrvWeight(service, weights[at] ?? 1));
  }
}
