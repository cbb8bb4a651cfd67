/**
 * Chooses which of a name's records go into one DNS response, and in which order. An app may have more machines than a
 * response can hold, so `responder.ts` calls this for every query. Address records rotate from one response to the
 * next, whereas each client gets a stable subset of the SRV records. If several regions split the traffic, `seats`
 * gives their relative shares: with `[3, 1]`, the first region gets three quarters.
 */
import { must, Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import { LRUCache } from "lru-cache";
import { type AddressSet, type Service, type ServiceSet, SRV_TARGET_AT, withSrvWeight } from "./records.js";
import { CODE, fitting, type Reply } from "./reply.js";
import { Rotation, select as interleave, stableOrder } from "./selection.js";
import { chooseWithShares } from "./srv-shares.js";
import { srvWeights } from "./weights.js";
import { type Bytes, pointerTo } from "./wire.js";

/**
 * How many SRV subsets are cached, one per client and name. The least recently used is evicted and later recomputed.
 */
const SUBSETS_MAX = 10_000;
const POINTER_BYTES = 2;

/** Describes the response that is being built. */
export interface ReplyLayout {
  /** A counter that increases with each response, and decides which record comes first. */
  readonly turn: number;
  /** The byte offset in the message at which the records begin. */
  readonly offset: number;
  /** The number of bytes available for records. */
  readonly room: number;
}

export class Answers {
  readonly #recordsMax: number;
  readonly #onLeftOut: (machines: number) => void;
  readonly #rng = new Rng(newSeed());
  readonly #subsets = new LRUCache<string, readonly Service[]>({ max: SUBSETS_MAX });

  constructor(recordsMax: number, onLeftOut: (machines: number) => void) {
    this.#recordsMax = recordsMax;
    this.#onLeftOut = onLeftOut;
  }

  /** Returns a random start for a name's rotation, so that agents do not all begin with the same machine. */
  firstTurn(): number {
    return this.#rng.below(1 << 16);
  }

  /**
   * Builds a response of A or AAAA records. These have no weights, and resolvers reorder them. To split traffic between
   * regions, each response therefore contains a single region, drawn at random in proportion to its seats.
   */
  addresses({ byRegion, seats, count }: AddressSet, layout: ReplyLayout): Reply {
    if (seats === undefined) return this.#addressesFrom(byRegion, count, layout); // The traffic is not split.
    const region = must(byRegion[this.#drawRegion(seats)], "a region");
    return this.#addressesFrom([region], region.size, layout);
  }

  #addressesFrom(regions: AddressSet["byRegion"], eligibleCount: number, { turn, room }: ReplyLayout): Reply {
    const rotated = regions.map((records) => records.take(this.#recordsMax, turn, this.#rng));
    const selected = interleave(rotated, this.#recordsMax);
    if (selected.length < eligibleCount) this.#onLeftOut(eligibleCount - selected.length);
    const answers = fitting(selected, room, ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < selected.length };
  }

  /**
   * Builds an SRV response. It is truncated before it is shuffled, so even a small datagram always has the same
   * machines.
   */
  services(set: ServiceSet, client: string, layout: ReplyLayout): Reply {
    const subset = this.#subsetFor(set, client);
    if (subset.length < set.count) this.#onLeftOut(set.count - subset.length);
    const sent = fitting(subset, layout.room, ({ record }) => record.length);
    const ordered = new Rotation(sent).take(sent.length, layout.turn, this.#rng);
    if (set.byRegion.length > 1) ordered.sort((a, b) => a.priority - b.priority);
    return {
      code: CODE.NOERROR,
      answers: ordered.map(({ record }) => record),
      additionals: addressesOfTargets(ordered, layout),
      isTruncated: sent.length < subset.length,
    };
  }

  /** Returns the index of a random seat's region. With `[3, 1]`, seats 0 to 2 give region 0, and seat 3 region 1. */
  #drawRegion(seats: readonly number[]): number {
    let seat = this.#rng.below(seats.reduce((sum, it) => sum + it, 0));
    return seats.findIndex((regionSeats) => {
      seat -= regionSeats;
      return seat < 0;
    });
  }

  /** A client keeps getting the same machines, because a proxy takes a server down as soon as a response omits it. */
  #subsetFor(set: ServiceSet, client: string): readonly Service[] {
    const key = `${set.id} ${client}`;
    const cached = this.#subsets.get(key);
    if (cached !== undefined) return cached;
    const ordered = set.byRegion.map((services) => stableOrder(services, client));
    const needsWeights = set.isWeighted || set.seats !== undefined;
    const subset = needsWeights ? this.#weighted(ordered, set.seats) : interleave(ordered, this.#recordsMax);
    this.#subsets.set(key, subset);
    return subset;
  }

  /** Chooses records, and sets their SRV weights to reflect the regions' shares and the machines' weights. */
  #weighted(byRegion: readonly (readonly Service[])[], seats: readonly number[] | undefined): readonly Service[] {
    const chosen = chooseWithShares(byRegion, seats, this.#recordsMax);
    const weights = srvWeights(chosen.map(({ share }) => share));
    return chosen.map(({ service }, at) => withSrvWeight(service, weights[at] ?? 1));
  }
}

/**
 * Builds the additional section, which saves clients an address query for each SRV target. A target is included only if
 * all its addresses fit.
 */
function addressesOfTargets(services: readonly Service[], { offset, room }: ReplyLayout): Bytes[] {
  let bytesLeft = services.reduce((bytes, { record }) => bytes - record.length, room);
  let recordOffset = offset;
  const additionals: Bytes[] = []; // `Bytes` is a string with one character per byte.
  for (const service of services) {
    const { record, host, addresses } = service;
    const bytes = addresses.reduce((sum, { length }) => sum + POINTER_BYTES + length, 0);
    // Several records may name the same host with different ports. Its addresses are added only for the first.
    if (bytes <= bytesLeft && services.find((other) => other.host === host) === service) {
      bytesLeft -= bytes;
      // Each address record is named by a DNS compression pointer to the target inside the SRV record.
      for (const address of addresses) additionals.push(pointerTo(recordOffset + SRV_TARGET_AT) + address);
    }
    recordOffset += record.length;
  }
  return additionals;
}
