/**
 * Decides which machines of unconfirmed workers yield their traffic. A machine yields only if enough machines on
 * confirmed workers can replace it.
 *
 * For example, of three equal machines in `iad`, one is on an unconfirmed worker. It is demoted, and the other two get
 * its traffic. Replacements always come from the same region, so demotion never empties a list or moves traffic to
 * another region.
 */
import { isIpv4, isIpv6 } from "./address.ts";
import type { EndpointBase } from "./fields.ts";
import { type MachineRow, tagsOf, weightOf } from "./labels.ts";
import type { Unconfirmed } from "./out.ts";
import type { RegionMachines } from "./region-machines.ts";

/**
 * The rows that the client will keep, because a replacement that it filters out is of no use. `own-tags` stands for a
 * client that gets all rows, but may select among them by tags that Patina does not know, as Traefik does.
 */
export type ClientFilter = ((row: MachineRow) => boolean) | "own-tags";

interface HealthyMachine {
  readonly endpoint: EndpointBase;
  readonly row: MachineRow;
}

interface Group {
  total: number;
  confirmed: number;
  suspected: number;
  /** The tag sets of the confirmed machines. They are collected only for the filter `own-tags`. */
  readonly confirmedTags: Set<string>;
}

/**
 * Confirmed machines take over from unconfirmed ones only if they already have this share of the weight. A guess can
 * therefore at most double a machine's load.
 */
const CONFIRMED_SHARE_MIN = 1 / 2;
/** A returning worker had no traffic while it was dead, so keeping it out adds no load, and its machines may be gone. */
const SHARE_BESIDE_RETURNING_MIN = 1 / 4;

/** Whether any region reports unconfirmed workers. Only then does a machine's health depend on the client's filter. */
export function hasUnconfirmed(regions: readonly Pick<RegionMachines, "out">[]): boolean {
  return regions.some(({ out }) => (out?.unconfirmed ?? out?.suspected ?? out?.unreached) !== undefined);
}

/** Returns those of the healthy machines that yield their traffic, each with its worker's cause. */
export function findDemoted<Machine extends HealthyMachine>(
  healthy: readonly Machine[],
  regions: readonly RegionMachines[],
  filter: ClientFilter,
): Map<Machine, string> {
  const causesByRegion = new Map(regions.map((it) => [it.region, causesIn(it)]));
  const causeOf = ({ endpoint: { region, worker } }: Machine): string | undefined =>
    worker === undefined ? undefined : causesByRegion.get(region)?.get(worker);

  const groups = new Map<string, Group>();
  const regionsWithConfirmed = new Set<string>();
  for (const machine of healthy) {
    if (filter !== "own-tags" && !filter(machine.row)) continue;
    const key = replacementGroup(machine);
    const group = groups.get(key) ?? { total: 0, confirmed: 0, suspected: 0, confirmedTags: new Set() };
    groups.set(key, group);
    const [cause, weight] = [causeOf(machine), weightOf(machine.row)];
    group.total += weight;
    if (cause === SUSPECTED) group.suspected += weight;
    if (cause !== undefined) continue;
    group.confirmed += weight;
    regionsWithConfirmed.add(machine.endpoint.region);
    if (filter === "own-tags") group.confirmedTags.add(tagSetOf(machine.row));
  }

  const isReplaceable = (machine: Machine, cause: string): boolean => {
    // The clients probably cannot reach this machine at all, so any confirmed one serves them better.
    if (cause === UNREACHED) return regionsWithConfirmed.has(machine.endpoint.region);
    const group = groups.get(replacementGroup(machine));
    if (group === undefined || !hasEnoughWeight(group, cause)) return false;
    const needsSameTags = cause === SUSPECTED && filter === "own-tags";
    return !needsSameTags || group.confirmedTags.has(tagSetOf(machine.row));
  };

  const demoted = new Map<Machine, string>();
  for (const machine of healthy) {
    const cause = causeOf(machine);
    if (cause !== undefined && isReplaceable(machine, cause)) demoted.set(machine, cause);
  }
  return demoted;
}

export const SUSPECTED = "suspected" satisfies Unconfirmed;
/** Such a worker is normally down. Its machines are healthy only in a list that an isolated worker has borrowed. */
const UNREACHED = "unreached";

function causesIn({ out }: RegionMachines): Map<string, string> {
  const suspected = (out?.suspected ?? []).map((worker) => [worker, SUSPECTED] as const);
  const unreached = (out?.unreached ?? []).map((worker) => [worker, UNREACHED] as const);
  return new Map<string, string>([...suspected, ...Object.entries(out?.unconfirmed ?? {}), ...unreached]);
}

function hasEnoughWeight({ total, confirmed, suspected }: Group, cause: string): boolean {
  if (cause === SUSPECTED) return confirmed >= total * CONFIRMED_SHARE_MIN;
  // Most suspicions are over within a moment, so one must not bring back a machine that is out for a better reason.
  return confirmed + suspected >= total * (cause === "returning" ? SHARE_BESIDE_RETURNING_MIN : CONFIRMED_SHARE_MIN);
}

/**
 * Returns a key that is equal for machines that can replace each other. DNS and xDS can use only some kinds of address,
 * so a replacement must have the same kind: IPv4, IPv6 or a host name, and with or without a port.
 */
function replacementGroup({ endpoint: { region, host, port } }: HealthyMachine): string {
  return `${region} ${isIpv4(host)} ${isIpv6(host)} ${port === undefined}`;
}

function tagSetOf(row: MachineRow): string {
  return JSON.stringify([...new Set(tagsOf(row))].sort());
}
