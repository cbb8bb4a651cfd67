/**
 * Chooses which of a name's records go into one DNS response, and in which order. An app may have more machines than a
 * response can hold. Address records rotate from one response to the next, whereas each client gets a stable subset of
 * the SRV records.
 */
import { must, Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import type { AddressSet, SrvRecordSet } from "./records.js";
import { CODE, prefixThatFits, type Reply } from "./reply.js";
import { Rotation, interleave } from "./selection.js";
import { addressesOfTargets } from "./srv-additionals.js";
import { SrvSubsets } from "./srv-subsets.js";

/** Describes the response that is being built. */
export interface ReplyLayout {
  /** A counter that increases with each response, and decides which record comes first. */
  readonly turn: number;
  /** The byte offset in the message at which the records begin. */
  readonly offset: number;
  /** The number of bytes available for records. */
  readonly room: number;
}

export class RecordSelector {
  readonly #recordsMax: number;
  /** Reports how many machines were not selected. Records that merely do not fit in the response are not counted. */
  readonly #onLeftOut: (machines: number) => void;
  readonly #rng = new Rng(newSeed());
  readonly #srvSubsets: SrvSubsets;

  constructor(recordsMax: number, onLeftOut: (machines: number) => void) {
    this.#recordsMax = recordsMax;
    this.#onLeftOut = onLeftOut;
    this.#srvSubsets = new SrvSubsets(recordsMax);
  }

  /** Returns a random start for a name's rotation, so that agents do not all begin with the same machine. */
  firstTurn(): number {
    return this.#rng.below(1 << 16);
  }

  /** Builds a response of A or AAAA records. */
  addresses({ byRegion, seats: regionWeights, count }: AddressSet, layout: ReplyLayout): Reply {
    if (regionWeights === undefined) return this.#addressesFrom(byRegion, count, layout);
    // The regions split the traffic by weight, but address records have no weights, and resolvers may reorder them.
    // Each response therefore contains a single region, which is drawn at random in proportion to its weight.
    const region = must(byRegion[this.#drawIndex(regionWeights)], "a region");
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
    // Take from each region in turn, so that one large region cannot fill the whole response.
    const selected = interleave(rotated, this.#recordsMax);
    if (selected.length < eligibleCount) this.#onLeftOut(eligibleCount - selected.length);
    const answers = prefixThatFits(selected, room, ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < selected.length };
  }

  /** Builds a response of SRV records. */
  services(set: SrvRecordSet, client: string, layout: ReplyLayout): Reply {
    const subset = this.#srvSubsets.forClient(set, client);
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
}
