/**
 * Gives each region its share of one caller's traffic.
 *
 * Regions get seats, and a region's passing machines divide its part of the seats by weight. The first region has a seat for each passing
 * machine. Further regions get seats only until the total reaches half of the machines that the caller would normally have.
 */
import type { Contact, ListedMachine } from "./judge.js";
import { isFailing, isLastResort, type Out } from "./out.js";

/** A region as one caller sees it. */
export interface SteeredRegion {
  readonly region: string;
  readonly contact?: Contact | undefined;
  /** Most of its agents are silent. It spills whatever `endpoints.spill` says, or its last hosts would get the traffic of all. */
  readonly isMinority?: boolean;
  /** Its machines are as last known. */
  readonly isUnheard: boolean;
  /** The index says that it serves, but its machines are not known any more. */
  readonly isUncounted: boolean;
  /** Regions that rank before it, although it is nearer. */
  readonly nearerThan: readonly string[];
  readonly out?: Out | undefined;
  /** Those that the caller asks for. They must have been judged before tags select them: otherwise a silent former primary would be the last resort of its tag. */
  readonly machines: readonly ListedMachine[];
}

export type ShareReason =
  | "nearest"
  | "spill"
  | "for-lost"
  | "last-resort"
  | "not-needed"
  | "lost"
  | "returning"
  | "unheard"
  | "none-passes";

export const SHARE_TEXTS: Readonly<Record<ShareReason, string>> = {
  nearest: "it is the nearest region with a healthy machine",
  spill: "fewer than half of a nearer region's machines are healthy",
  "for-lost": "it takes over some traffic from an unreachable region",
  "last-resort": "no machine is confirmed healthy, so the last known ones are used",
  "not-needed": "nearer regions have enough healthy machines",
  lost: "it is unreachable",
  returning: "it has been back for less than a minute",
  unheard: "only its last known machines are available",
  "none-passes": "none of its machines is healthy",
};

export interface RegionShare {
  readonly region: string;
  readonly passing: number;
  /** The addresses of the machines that are meant to serve: they pass, fail a check, or are silent. */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

interface Tally extends SteeredRegion {
  readonly used: number;
  /** With the demoted machines, which keep their seats. */
  readonly passing: number;
  readonly demoted: number;
  readonly counted: number;
}

/** `regions` are in the order of their rank, and so is the result. `spills` is `endpoints.spill`. */
export function sharesOf(regions: readonly SteeredRegion[], spills: boolean): RegionShare[] {
  const tallies = regions.map(tallyOf);
  const seated = seat(tallies, spills);
  const total = [...seated.values()].reduce((sum, { seats }) => sum + seats, 0);
  return tallies.map((tally) => {
    const { region, counted } = tally;
    const passing = tally.passing - tally.demoted;
    const { seats, reason } = seated.get(tally) ?? { seats: 0, reason: whyUnseated(tally) };
    return { region, passing, counted, seats, share: seats === 0 ? 0 : seats / total, reason };
  });
}

function tallyOf(region: SteeredRegion): Tally {
  const departed = new Set(region.out?.departed);
  const isCounted = ({ isStarted, check, reason, worker = "" }: ListedMachine): boolean =>
    (isStarted || isFailing(check)) &&
    (reason === undefined ||
      reason === "region-lost" ||
      reason === "unconfirmed" ||
      (isLastResort(reason) && !departed.has(worker)));
  // A demoted machine leaves its seat to its own region, so that a guess about one worker sends no traffic elsewhere.
  const hasUsed = region.machines.some(({ isUsed }) => isUsed);
  const used = region.machines.filter(({ isUsed, reason }) => isUsed || (hasUsed && reason === "unconfirmed"));
  const passing = addressesIn(used.filter(({ reason }) => reason === undefined || reason === "unconfirmed"));
  const isDemoted = ({ reason }: ListedMachine): boolean => reason === "unconfirmed";
  const demoted = used.some(isDemoted) ? passing - addressesIn(used.filter(({ reason }) => reason === undefined)) : 0;
  return { used: used.length, passing, demoted, counted: addressesIn(region.machines.filter(isCounted)), ...region };
}

/** A service that registers under a new id after each crash leaves failing rows with the address of a passing one. No capacity is lost by that. */
function addressesIn(machines: readonly ListedMachine[]): number {
  const portsByHost = new Map<string, Set<number | undefined>>();
  for (const { host, port } of machines) portsByHost.set(host, (portsByHost.get(host) ?? new Set()).add(port));
  return [...portsByHost.values()].reduce((sum, { size }) => sum + size, 0);
}

function seat(tallies: readonly Tally[], spills: boolean): Map<Tally, Pick<RegionShare, "seats" | "reason">> {
  const [first, ...further] = tallies.filter(({ passing, contact }) => passing > 0 && contact === undefined);
  if (first === undefined) {
    const last = tallies.find(({ used }) => used > 0);
    return new Map(last === undefined ? [] : [[last, { seats: last.used, reason: "last-resort" }]]);
  }
  const firstAt = tallies.indexOf(first);
  const usual = tallies.filter((it, at) => at <= firstAt || it.nearerThan.includes(first.region));
  const largest = (among: readonly Tally[]): number => Math.max(0, ...among.map(({ counted }) => counted));
  const lost = usual.filter(({ contact }) => contact !== undefined);
  // Spreading a small region's traffic too widely costs latency. Sending a large one's to a tiny neighbour takes that down.
  const lostSize = largest(lost.some(({ isUncounted }) => isUncounted) ? tallies : lost);
  const size = Math.max(lostSize, largest(usual.filter(({ isMinority }) => spills || isMinority === true)));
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
  if (contact !== undefined) return contact;
  if (passing === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
