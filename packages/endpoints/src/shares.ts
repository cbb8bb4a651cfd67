/**
 * Splits one client's traffic for an app between regions. Normally the nearest region gets all of it, but traffic can
 * spill over to further regions if that region is lost or mostly unhealthy.
 *
 * Each region gets a number of capacity slots (`seats`), and its share is its fraction of all slots. Its healthy
 * machines divide that share by weight. The first region gets one slot per healthy machine. Further regions get slots
 * only until the total reaches half the number of machines that the client would normally have.
 */
import type { Contact, ListedMachine } from "./judge.js";
import { isFailing, canFailOpen, type Out } from "./out.js";

/** A region as one caller sees it. */
export interface SteeredRegion {
  readonly region: string;
  readonly contact?: Contact | undefined;
  /**
   * Most of the region's agents are unreachable. It spills over regardless of `endpoints.spill`, because its remaining
   * hosts would otherwise get the whole region's traffic.
   */
  readonly isMinority?: boolean;
  /** Only the region's last known machines are available. */
  readonly isUnheard: boolean;
  /** The index says that the region serves the app, but its machines are no longer known. */
  readonly isUncounted: boolean;
  /** The regions that rank before this one although they are farther away. */
  readonly nearerThan: readonly string[];
  readonly out?: Out | undefined;
  /**
   * The machines that the client selects. Their health must be evaluated before they are filtered by tag. Otherwise, a
   * request for the tag `primary` could fail open to an unreachable former primary.
   */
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
  /**
   * The number of distinct addresses among the machines that are meant to serve: healthy, failing a check, or
   * unreachable.
   */
  readonly counted: number;
  readonly seats: number;
  /** From 0 to 1. */
  readonly share: number;
  readonly reason: ShareReason;
}

interface Tally extends SteeredRegion {
  /** The number of machines that may get traffic, including those to which the app fails open. */
  readonly used: number;
  /** Includes the demoted machines of unconfirmed workers, which keep their capacity slots. */
  readonly passing: number;
  readonly demoted: number;
  readonly counted: number;
}

/** `regions` are in the order of their rank, and so is the result. `spills` is `endpoints.spill`. */
export function sharesOf(regions: readonly SteeredRegion[], spills: boolean): RegionShare[] {
  const tallies = regions.map(tallyOf);
  const assigned = assignSlots(tallies, spills);
  const total = [...assigned.values()].reduce((sum, { seats }) => sum + seats, 0);
  return tallies.map((tally) => {
    const { region, counted } = tally;
    const passing = tally.passing - tally.demoted;
    const { seats, reason } = assigned.get(tally) ?? { seats: 0, reason: whyNoSlots(tally) };
    return { region, passing, counted, seats, share: seats === 0 ? 0 : seats / total, reason };
  });
}

function tallyOf(region: SteeredRegion): Tally {
  const departed = new Set(region.out?.departed);
  // A machine counts as capacity if it is meant to serve, and is at worst failing or unreachable. Machines on drained
  // workers do not count, nor do those on workers that have been unreachable for over an hour (`departed`).
  const isCounted = ({ isStarted, check, reason, worker = "" }: ListedMachine): boolean =>
    (isStarted || isFailing(check)) &&
    (reason === undefined ||
      reason === "region-lost" ||
      reason === "unconfirmed" ||
      (canFailOpen(reason) && !departed.has(worker)));
  // A demoted machine's slot stays with its region, so that uncertainty about one worker sends no traffic elsewhere.
  const hasUsed = region.machines.some(({ isUsed }) => isUsed);
  const used = region.machines.filter(({ isUsed, reason }) => isUsed || (hasUsed && reason === "unconfirmed"));
  const passing = addressesIn(used.filter(({ reason }) => reason === undefined || reason === "unconfirmed"));
  const isDemoted = ({ reason }: ListedMachine): boolean => reason === "unconfirmed";
  const demoted = used.some(isDemoted) ? passing - addressesIn(used.filter(({ reason }) => reason === undefined)) : 0;
  return { used: used.length, passing, demoted, counted: addressesIn(region.machines.filter(isCounted)), ...region };
}

/**
 * Counts distinct addresses. A service that registers under a new id after each crash leaves failing rows with the
 * address of a healthy row, and these must not count as lost capacity.
 */
function addressesIn(machines: readonly ListedMachine[]): number {
  const portsByHost = new Map<string, Set<number | undefined>>();
  for (const { host, port } of machines) portsByHost.set(host, (portsByHost.get(host) ?? new Set()).add(port));
  return [...portsByHost.values()].reduce((sum, { size }) => sum + size, 0);
}

function assignSlots(tallies: readonly Tally[], spills: boolean): Map<Tally, Pick<RegionShare, "seats" | "reason">> {
  // Only live regions (those without `contact`) that have healthy machines qualify. If there is none, the first region
  // with any usable machine gets all traffic.
  const [first, ...further] = tallies.filter(({ passing, contact }) => passing > 0 && contact === undefined);
  if (first === undefined) {
    const lastResort = tallies.find(({ used }) => used > 0);
    return new Map(lastResort === undefined ? [] : [[lastResort, { seats: lastResort.used, reason: "last-resort" }]]);
  }
  const firstAt = tallies.indexOf(first);
  // The client's normal capacity comes from the regions that it would use if all were healthy.
  const usual = tallies.filter((it, at) => at <= firstAt || it.nearerThan.includes(first.region));
  const largest = (among: readonly Tally[]): number => Math.max(0, ...among.map(({ counted }) => counted));
  const lost = usual.filter(({ contact }) => contact !== undefined);
  // A lost region of unknown size is assumed to be as large as the app's largest region. Spreading a small region's
  // traffic too widely only costs latency, but sending a large region's traffic to a tiny neighbour takes that
  // neighbour down.
  const lostSize = largest(lost.some(({ isUncounted }) => isUncounted) ? tallies : lost);
  // A live region's normal size counts only if the region may spill over.
  const normalSize = Math.max(lostSize, largest(usual.filter(({ isMinority }) => spills || isMinority === true)));
  const reason = normalSize === lostSize ? "for-lost" : "spill";
  const assigned = new Map<Tally, Pick<RegionShare, "seats" | "reason">>([
    [first, { seats: first.passing, reason: "nearest" }],
  ]);
  let total = first.passing;
  for (const tally of further) {
    // Skip regions without current data, unless the first region has none either. That is true of all remote regions
    // while the routers are down, and a tiny first region must not then get all of a lost region's traffic.
    if (tally.isUnheard && !first.isUnheard) continue;
    // A region that is degraded itself takes less, so equally degraded regions send each other no traffic.
    const seats = Math.min(tally.passing, Math.floor((normalSize * tally.passing) / tally.counted / 2) - total);
    if (seats <= 0) continue;
    assigned.set(tally, { seats, reason });
    total += seats;
  }
  return assigned;
}

function whyNoSlots({ contact, passing, isUnheard }: Tally): ShareReason {
  if (contact !== undefined) return contact;
  if (passing === 0) return "none-passes";
  return isUnheard ? "unheard" : "not-needed";
}
