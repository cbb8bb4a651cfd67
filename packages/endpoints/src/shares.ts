/**
 * Gives each machine its share of one caller's traffic. The DNS, xDS and `/endpoints` only encode the result.
 *
 * Regions get seats, and a region's passing machines divide its part of the seats by weight. The first region has a seat for each passing
 * machine. Further regions get seats only until the total reaches half of the machines that the caller would normally have.
 */
import type { Contact, ListedMachine } from "./endpoint-list.js";
import { hasTags, weightOf } from "./labels.js";
import { isFailing, isLastResort, type Out } from "./out.js";

/** A region as one caller sees it. */
export interface SteeredRegion {
  readonly region: string;
  readonly contact?: Contact | undefined;
  /** Its machines are as last known. */
  readonly isUnheard: boolean;
  /** The index says that it serves, but its machines are not known any more. */
  readonly isUncounted: boolean;
  /** Regions that rank before it, although it is nearer. */
  readonly nearerThan: readonly string[];
  readonly out?: Out | undefined;
}

export type ShareReason =
  | "nearest"
  | "spill"
  | "for-lost"
  | "last-resort"
  | "not-needed"
  | "lost"
  | "unheard"
  | "none-passes";

export const SHARE_TEXTS: Readonly<Record<ShareReason, string>> = {
  nearest: "it is the nearest region with a passing machine",
  spill: "less than half of a nearer region passes",
  "for-lost": "it takes a part of a lost region's traffic",
  "last-resort": "no live region has a passing machine",
  "not-needed": "nearer regions have enough passing machines",
  lost: "it is lost, or has been back for less than a minute",
  unheard: "its machines are only known from earlier",
  "none-passes": "none of its machines passes",
};

export interface RegionShare {
  readonly region: string;
  readonly passing: number;
  /** The machines that are meant to serve: they pass, fail a check, or are silent. */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

export interface Shares {
  /** In the order in which they were given. */
  readonly regions: readonly RegionShare[];
  /** Only machines with a share. These add up to 1. */
  readonly machines: ReadonlyMap<ListedMachine, number>;
  /** One region gets all, and the machines of each region weigh the same. The order of the regions then says everything. */
  readonly isPlain: boolean;
}

export interface ShareOptions {
  /** `endpoints.spill`. */
  readonly spills: boolean;
  /** In lower case. A machine needs all of them. */
  readonly tags: readonly string[];
}

interface Tally extends SteeredRegion {
  readonly used: readonly ListedMachine[];
  readonly passing: number;
  readonly counted: number;
}

/**
 * `regions` are in the order of their rank. `machines` must have been judged before tags select them: otherwise a silent former primary
 * would be the last resort of its tag.
 */
export function sharesOf(
  machines: readonly ListedMachine[],
  regions: readonly SteeredRegion[],
  { spills, tags }: ShareOptions,
): Shares {
  const byRegion = new Map(regions.map(({ region }): [string, ListedMachine[]] => [region, []]));
  for (const machine of machines) if (hasTags(machine.row, tags)) byRegion.get(machine.region)?.push(machine);
  const tallies = regions.map((region) => tallyOf(region, byRegion.get(region.region) ?? []));
  const seated = seat(tallies, spills);
  const total = [...seated.values()].reduce((sum, { seats }) => sum + seats, 0);
  const shares = new Map<ListedMachine, number>();
  let isPlain = seated.size <= 1;
  const result = tallies.map((tally): RegionShare => {
    const { region, passing, counted, used } = tally;
    const { seats, reason } = seated.get(tally) ?? { seats: 0, reason: whyUnseated(tally) };
    const weights = used.map(({ row }) => weightOf(row));
    const sum = weights.reduce((all, weight) => all + weight, 0);
    isPlain &&= weights.every((weight) => weight === weights[0]);
    const share = seats === 0 ? 0 : seats / total;
    if (seats > 0) for (const [at, machine] of used.entries()) shares.set(machine, (share * (weights[at] ?? 0)) / sum);
    return { region, passing, counted, seats, share, reason };
  });
  return { regions: result, machines: shares, isPlain };
}

function tallyOf(region: SteeredRegion, machines: readonly ListedMachine[]): Tally {
  const used = machines.filter(({ isUsed }) => isUsed);
  const departed = new Set(region.out?.departed);
  const isCounted = ({ isStarted, check, reason, worker = "" }: ListedMachine): boolean =>
    (isStarted || isFailing(check)) &&
    (reason === undefined || reason === "region-lost" || (isLastResort(reason) && !departed.has(worker)));
  const passing = used.filter(({ reason }) => reason === undefined).length;
  return { ...region, used, passing, counted: machines.filter(isCounted).length };
}

function seat(tallies: readonly Tally[], spills: boolean): Map<Tally, Pick<RegionShare, "seats" | "reason">> {
  const [first, ...further] = tallies.filter(({ passing, contact }) => passing > 0 && contact === undefined);
  if (first === undefined) {
    const last = tallies.find(({ used }) => used.length > 0);
    return new Map(last === undefined ? [] : [[last, { seats: last.used.length, reason: "last-resort" }]]);
  }
  const firstAt = tallies.indexOf(first);
  const usual = tallies.filter((it, at) => at <= firstAt || it.nearerThan.includes(first.region));
  const largest = (among: readonly Tally[]): number => Math.max(0, ...among.map(({ counted }) => counted));
  const lost = usual.filter(({ contact }) => contact !== undefined);
  // Spreading a small region's traffic too widely costs latency. Sending a large one's to a tiny neighbour takes that down.
  const lostSize = largest(lost.some(({ isUncounted }) => isUncounted) ? tallies : lost);
  const size = Math.max(lostSize, spills ? largest(usual) : 0);
  const reason = size === lostSize ? "for-lost" : "spill";
  const seated = new Map<Tally, Pick<RegionShare, "seats" | "reason">>([
    [first, { seats: first.passing, reason: "nearest" }],
  ]);
  let total = first.passing;
  for (const tally of further) {
    // Without routers all far regions are unheard. A tiny first one must not get all of a lost region's traffic for that.
    if (tally.isUnheard && !first.isUnheard) continue;
    // A region that is sick itself fills less, so equally sick regions send each other nothing.
    const seats = Math.min(tally.passing, Math.floor((size * tally.passing) / tally.counted / 2) - total);
    if (seats <= 0) continue;
    seated.set(tally, { seats, reason });
    total += seats;
  }
  return seated;
}

function whyUnseated({ contact, passing, isUnheard }: Tally): ShareReason {
  if (contact !== undefined) return "lost";
  if (passing === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
