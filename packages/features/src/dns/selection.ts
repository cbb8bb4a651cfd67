/**
 * Chooses which of a name's records go into one DNS response, and in which order. An app may have more machines than a
 * response can hold. Address records rotate from one response to the next, whereas each client gets a stable subset of
 * the SRV records.
 */
import { hash32, must, Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import { LRUCache } from "lru-cache";
import {
  type AddressSet,
  Rotation,
  SRV_TARGET_AT,
  type SrvRecord,
  type SrvRecordSet,
  withSrvWeight,
} from "./records.ts";
import { pickRepresentatives, recordsBySeats, srvWeights } from "./weights.ts";
import { type Bytes, CODE, pointerTo, prefixThatFits, type Reply } from "./wire.ts";

/** Describes the response that is being built. */
interface ReplyLayout {
  /** A counter that increases with each response, and decides which record comes first. */
  readonly turn: number;
  /** The byte offset in the message at which the records begin. */
  readonly offset: number;
  /** The number of bytes available for records. */
  readonly room: number;
}

/**
 * How many SRV subsets are cached, one per client and name. The least recently used is evicted and later recomputed.
 */
const SUBSETS_MAX = 10_000;
const POINTER_BYTES = 2;

export class RecordSelector {
  readonly #recordsMax: number;
  /** Reports how many machines were not selected. Records that merely do not fit in the response are not counted. */
  readonly #onLeftOut: (machines: number) => void;
  readonly #rng = new Rng(newSeed());
  readonly #subsets = new LRUCache<string, readonly SrvRecord[]>({ max: SUBSETS_MAX });

  constructor(recordsMax: number, onLeftOut: (machines: number) => void) {
    this.#recordsMax = recordsMax;
    this.#onLeftOut = onLeftOut;
  }

  /** Returns a random start for a name's rotation, so that agents do not all begin with the same machine. */
  firstTurn(): number {
    return this.#rng.below(1 << 16);
  }

  /** Builds a response of A or AAAA records. */
  addresses({ byRegion, seats, count }: AddressSet, layout: ReplyLayout): Reply {
    if (seats === undefined) return this.#addressesFrom(byRegion, count, layout);
    // The regions split the traffic by weight, but address records have no weights, and resolvers may reorder them.
    // Each response therefore contains a single region, which is drawn at random in proportion to its weight.
    const region = must(byRegion[this.#drawIndex(seats)], "a region");
    return this.#addressesFrom([region], region.size, layout);
  }

  /** Draws a random index by weight. `[3, 1]` gives 0 three times out of four, and otherwise 1. */
  #drawIndex(weights: readonly number[]): number {
    let remaining = this.#rng.below(weights.reduce((sum, weight) => sum + weight, 0));
    return weights.findIndex((weight) => {
      remaining -= weight;
      return remaining < 0;
    });
  }

  /** Builds a response from these regions' addresses. `eligibleCount` is the number of addresses to choose from. */
  #addressesFrom(regions: AddressSet["byRegion"], eligibleCount: number, { turn, room }: ReplyLayout): Reply {
    const rotated = regions.map((records) => records.take(this.#recordsMax, turn, this.#rng));
    const selected = interleave(rotated, this.#recordsMax);
    if (selected.length < eligibleCount) this.#onLeftOut(eligibleCount - selected.length);
    const answers = prefixThatFits(selected, room, ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < selected.length };
  }

  /** Builds a response of SRV records. */
  services(set: SrvRecordSet, client: string, layout: ReplyLayout): Reply {
    const subset = this.#subsetFor(set, client);
    if (subset.length < set.count) this.#onLeftOut(set.count - subset.length);
    // Cut the subset to size before rotating it. Otherwise a small datagram would hold different machines each time.
    const sent = prefixThatFits(subset, layout.room, ({ record }) => record.length);
    const ordered = new Rotation(sent).take(sent.length, layout.turn, this.#rng);
    if (set.byRegion.length > 1) ordered.sort((a, b) => a.priority - b.priority);
    return {
      code: CODE.NOERROR,
      answers: ordered.map(({ record }) => record),
      additionals: addressesOfTargets(ordered, layout.offset, layout.room),
      isTruncated: sent.length < subset.length,
    };
  }

  /** A client keeps getting the same machines, because a proxy takes a server down as soon as a response omits it. */
  #subsetFor(set: SrvRecordSet, client: string): readonly SrvRecord[] {
    const key = `${set.id} ${client}`;
    const cached = this.#subsets.get(key);
    if (cached !== undefined) return cached;
    const subset = this.#chooseSubset(set, client);
    this.#subsets.set(key, subset);
    return subset;
  }

  #chooseSubset(set: SrvRecordSet, client: string): readonly SrvRecord[] {
    const byRegion = set.byRegion.map((services) => stableOrder(services, client));
    const needsWeights = set.isWeighted || set.seats !== undefined;
    if (!needsWeights) return interleave(byRegion, this.#recordsMax);

    // Work out each chosen record's share of the traffic, and express the shares as SRV's integer weights.
    const chosen = chooseWithShares(byRegion, set.seats, this.#recordsMax);
    const weights = srvWeights(chosen.map(({ share }) => share));
    return chosen.map(({ service }, at) => withSrvWeight(service, weights[at] ?? 1));
  }
}

/** Takes records from each region in turn, nearest first, so that one large region cannot fill the whole response. */
function interleave<T>(byRegion: readonly (readonly T[])[], recordsMax: number): readonly T[] {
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
 * get different orders.
 */
function stableOrder<T extends { readonly key: string }>(items: readonly T[], client: string): T[] {
  return items
    .map((item) => ({ item, score: hash32(`${client} ${item.key}`) }))
    .sort((a, b) => a.score - b.score)
    .map(({ item }) => item);
}

type ByRegion = readonly (readonly SrvRecord[])[];

/**
 * Chooses the machines for a weighted SRV response, and computes each one's share of the traffic. If several regions
 * split the traffic, `seats` gives their relative shares: with `[3, 1]`, the first region gets three quarters.
 * Otherwise, `seats` is undefined, and each region has its own SRV priority, so clients use one region at a time.
 */
function chooseWithShares(
  byRegion: ByRegion,
  seats: readonly number[] | undefined,
  recordsMax: number,
): readonly { service: SrvRecord; share: number }[] {
  const recordCounts = recordsPerRegion(byRegion, seats, recordsMax);
  const sharesByRegion = byRegion.map((services, regionAt) => {
    const recordCount = recordCounts[regionAt];
    // Without a traffic split, a region's share is its number of records, so that the average record has 1.
    const regionShare = seats?.[regionAt] ?? recordCount;
    return divideShare(services, recordCount, regionShare);
  });
  // Interleave the regions, so that a truncated datagram contains some records of each.
  return interleave(sharesByRegion, recordsMax);
}

/** Returns how many of the response's records each region gets. */
function recordsPerRegion(byRegion: ByRegion, seats: readonly number[] | undefined, recordsMax: number): number[] {
  if (seats !== undefined) {
    // If there is room, each distinct weight gets a record, so that a canary with a low weight keeps its share.
    const distinctWeights = byRegion.map((services) => new Set(services.map(({ weight }) => weight)).size);
    return recordsBySeats(seats, recordsMax, distinctWeights);
  }
  // Without a traffic split, the regions take turns, and a record's priority is the index of its region.
  const interleaved = interleave(byRegion, recordsMax);
  return byRegion.map((_, regionAt) => interleaved.filter(({ priority }) => priority === regionAt).length);
}

/**
 * Picks a region's records, and divides the region's whole share of the traffic among them. For example, if two of ten
 * equal machines fit, and the region's share is 3, each of the two gets 1.5.
 */
function divideShare(
  services: readonly SrvRecord[],
  recordCount = 0,
  regionShare = 1,
): { service: SrvRecord; share: number }[] {
  // The fractions follow the machines' weights, and add up to 1.
  const picked = pickRepresentatives(services, recordCount);
  return picked.map(({ machine, fraction }) => ({ service: machine, share: fraction * regionShare }));
}

/**
 * Builds the additional section, which saves clients an address query for each target. `services` are the response's
 * SRV records, which begin at the byte `offset`. They share `room` bytes with the additional records. A target is
 * included only if all its addresses fit.
 */
function addressesOfTargets(services: readonly SrvRecord[], offset: number, room: number): Bytes[] {
  let bytesLeft = room - services.reduce((sum, { record }) => sum + record.length, 0);
  let recordOffset = offset;
  const additionals: Bytes[] = [];
  for (const service of services) {
    const { record, addresses } = service;
    const bytesNeeded = addresses.reduce((sum, { length }) => sum + POINTER_BYTES + length, 0);
    if (bytesNeeded <= bytesLeft && isFirstForItsHost(service, services)) {
      bytesLeft -= bytesNeeded;
      // Each address record is named by a DNS compression pointer to the target inside the SRV record.
      for (const address of addresses) additionals.push(pointerTo(recordOffset + SRV_TARGET_AT) + address);
    }
    recordOffset += record.length;
  }
  return additionals;
}

/** Several records may name the same host with different ports. Its addresses are needed only once. */
function isFirstForItsHost(service: SrvRecord, services: readonly SrvRecord[]): boolean {
  return services.find(({ host }) => host === service.host) === service;
}
