/** Makes one answer from a name's records: as many as an answer may have and as fit, in the order of this turn. */
import { must, Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import { LRUCache } from "lru-cache";
import { type AddressSet, type Service, type ServiceSet, SRV_TARGET_AT, withSrvWeight } from "./records.js";
import { CODE, fitting, type Reply } from "./reply.js";
import { Rotation, select, stableOrder } from "./selection.js";
import { recordsBySeats, srvWeights, standIns } from "./weights.js";
import { type Bytes, pointerTo } from "./wire.js";

/** Pairs of a client and a name whose SRV records are remembered. Beyond this, the pair that was idle longest is computed again. */
const SHARES_MAX = 10_000;
const POINTER_BYTES = 2;

/** The place of one answer. */
export interface Slot {
  readonly turn: number;
  /** Where its records begin in the message, and how many bytes they may have. */
  readonly offset: number;
  readonly room: number;
}

export class Answers {
  readonly #recordsMax: number;
  readonly #onLeftOut: (machines: number) => void;
  readonly #rng = new Rng(newSeed());
  readonly #shares = new LRUCache<string, readonly Service[]>({ max: SHARES_MAX });

  constructor(recordsMax: number, onLeftOut: (machines: number) => void) {
    this.#recordsMax = recordsMax;
    this.#onLeftOut = onLeftOut;
  }

  /** Agents begin at different machines. */
  firstTurn(): number {
    return this.#rng.below(1 << 16);
  }

  /** Resolvers reorder addresses and know no weights. So regions that share the traffic take turns at whole answers. */
  addresses({ byRegion, seats, count }: AddressSet, { turn, room }: Slot): Reply {
    const rotations = seats === undefined ? byRegion : [must(byRegion[this.#draw(seats)], "a region")];
    const ordered = rotations.map((rotation) => rotation.take(this.#recordsMax, turn, this.#rng));
    const selected = select(ordered, this.#recordsMax);
    const wanted = seats === undefined ? count : (rotations[0]?.size ?? 0);
    if (selected.length < wanted) this.#onLeftOut(wanted - selected.length);
    const answers = fitting(selected, room, ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < selected.length };
  }

  /** The share is cut before it is shuffled, so that a small datagram always has the same machines too. */
  services(set: ServiceSet, client: string, slot: Slot): Reply {
    const share = this.#shareOf(set, client);
    if (share.length < set.count) this.#onLeftOut(set.count - share.length);
    const sent = fitting(share, slot.room, ({ record }) => record.length);
    const ordered = new Rotation(sent).take(sent.length, slot.turn, this.#rng);
    if (set.byRegion.length > 1) ordered.sort((a, b) => a.priority - b.priority);
    return {
      code: CODE.NOERROR,
      answers: ordered.map(({ record }) => record),
      additionals: addressesOfTargets(ordered, slot),
      isTruncated: sent.length < share.length,
    };
  }

  #draw(seats: readonly number[]): number {
    let seat = this.#rng.below(seats.reduce((sum, it) => sum + it, 0));
    return seats.findIndex((own) => (seat -= own) < 0);
  }

  #shareOf(set: ServiceSet, client: string): readonly Service[] {
    const key = `${set.id} ${client}`;
    const known = this.#shares.get(key);
    if (known !== undefined) return known;
    const ordered = set.byRegion.map((services) => stableOrder(services, client));
    const share = set.isWeighted || set.seats ? this.#weighted(ordered, set.seats) : select(ordered, this.#recordsMax);
    this.#shares.set(key, share);
    return share;
  }

  /** Regions take turns in the result, so that a truncated datagram has some of each. */
  #weighted(ordered: readonly (readonly Service[])[], seats: readonly number[] | undefined): readonly Service[] {
    const inTurns = select(ordered, this.#recordsMax);
    const counts =
      seats === undefined
        ? ordered.map((_, place) => inTurns.filter(({ priority }) => priority === place).length)
        : recordsBySeats(
            seats,
            this.#recordsMax,
            ordered.map((services) => new Set(services.map(({ weight }) => weight)).size),
          );
    const parts = ordered.map((services, at) =>
      standIns(services, counts[at] ?? 0).map(([service, part]) => ({
        service,
        share: part * (seats?.[at] ?? counts[at] ?? 1),
      })),
    );
    const chosen = select(parts, this.#recordsMax);
    const weights = srvWeights(chosen.map(({ share }) => share));
    return chosen.map(({ service }, at) => withSrvWeight(service, weights[at] ?? 1));
  }
}

/** Saves clients a question for each target. A target has all its addresses or none, as the room allows. */
function addressesOfTargets(services: readonly Service[], { offset, room }: Slot): Bytes[] {
  let left = services.reduce((bytes, { record }) => bytes - record.length, room);
  let at = offset;
  const additionals: Bytes[] = [];
  for (const service of services) {
    const { record, host, addresses } = service;
    const bytes = addresses.reduce((sum, { length }) => sum + POINTER_BYTES + length, 0);
    if (bytes <= left && services.find((other) => other.host === host) === service) {
      left -= bytes;
      for (const address of addresses) additionals.push(pointerTo(at + SRV_TARGET_AT) + address);
    }
    at += record.length;
  }
  return additionals;
}
