/**
 * Splits a large cluster of N members into about √N groups. A writer then sends each change to a few relays in every
 * other group, instead of to all members (see `topology.ts`).
 *
 * A group is an interval of the hashes of node ids, so every member can compute the groups without coordination. A
 * relay is told the interval itself, so members need not agree on the number of groups.
 */
import { hash32, type NodeId } from "@patina/base";

/** Hashes from `low` up to, but not including, `high`. */
export interface Interval {
  readonly low: number;
  readonly high: number;
}

const HASH_SPACE = 2 ** 32;
/** The number of groups changes only when the cluster's size is outside the ideal range by these factors. */
const SLACK_LOW = 0.7;
const SLACK_HIGH = 1.4;

/** A power of two near √N. Keeps `current` while it is about right, so that groups do not flap. */
export function groupCount(members: number, current: number): number {
  // A count of g groups is ideal for g²/2 to 2g² members. For example, 16 groups are chosen for 128 to 512 members,
  // and are then kept for 90 to 716.
  const membersMin = (SLACK_LOW * current ** 2) / 2;
  const membersMax = SLACK_HIGH * 2 * current ** 2;
  const isAboutRight = members >= membersMin && members <= membersMax;
  if (current > 1 && isAboutRight) return current;
  const idealCount = Math.sqrt(Math.max(1, members));
  return 2 ** Math.round(Math.log2(idealCount));
}

function placeOf(node: NodeId): number {
  return hash32(node);
}

export function groupOf(node: NodeId, groups: number): number {
  return Math.floor((placeOf(node) / HASH_SPACE) * groups);
}

export function intervalOf(group: number, groups: number): Interval {
  return { low: (group * HASH_SPACE) / groups, high: ((group + 1) * HASH_SPACE) / groups };
}

export function isWithin(node: NodeId, { low, high }: Interval): boolean {
  const place = placeOf(node);
  return low <= place && place < high;
}
