/**
 * Decides in which order members attempt a piece of backup work, such as the next checkpoint. All members compute the
 * same order by rendezvous hashing, so they need no leader and no messages. If the first member is down, the second
 * soon takes over.
 */
import { rendezvous } from "@patina/base";
import type { Work } from "../manifest/keys.ts";

/** Returns the number of members ahead of `self`, which is 0 for the first. `members` must include `self`. */
export function countMembersAhead(
  self: string,
  members: readonly string[],
  cluster: string,
  { work, period }: { readonly work: Work; readonly period: number },
): number {
  return rendezvous(`${cluster}/${work}/${period}`, members).indexOf(self);
}
