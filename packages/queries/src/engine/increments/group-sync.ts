/**
 * A live query (a SQL subscription) with GROUP BY remembers which rows, or joined rows, are in each group. These are
 * its _matches_. When a row is deleted, only they can tell which group has to be recomputed.
 *
 * Recomputing a group reads the database, which may have new rows that the query has not been notified of yet. This
 * file remembers those rows first. Otherwise a row could be counted and then deleted, and the count would stay wrong.
 */
import { must } from "@patina/base";
import type { GroupStatements } from "../plan/keyed-plan.js";
import { isGarbled } from "../plan/match.js";
import { firstSourceKey, type MatchTracker } from "./match-tracker.js";

/** Updates the matches of `groups`. If a row has moved to or from another group, that group is added to the set. */
export function syncGroups<Query>(
  matches: MatchTracker<Query>,
  statements: GroupStatements,
  groups: Set<string>,
): "synced" | "needs-whole-run" {
  // The loop also visits the groups that it adds.
  for (const group of groups) {
    // `group` is the GROUP BY values as text. If they had invalid UTF-8, they cannot be looked up in SQLite again.
    if (isGarbled(group)) return "needs-whole-run";
    const currentMatches = matches.read(statements, group);
    const differing = symmetricDifference(matches.remembered.inGroup(group), currentMatches);
    // Matches are reread by table row. In `tasks JOIN hosts`, every match has a task, so the first table is enough.
    // `refresh` remembers a row's current matches, and returns the groups that it was in and is in now.
    const keys = new Set([...differing].map(firstSourceKey));
    for (const key of keys) {
      const firstTable = must(matches.remembered.sources[0], "a source");
      for (const affectedGroup of matches.refresh(firstTable, key)) groups.add(affectedGroup);
    }
  }
  return "synced";
}

/** Returns the items that are on only one of the two sides. */
function symmetricDifference(left: Iterable<string>, right: Iterable<string>): Set<string> {
  const differing = new Set(left);
  for (const item of right) {
    const isOnBothSides = differing.delete(item);
    if (!isOnBothSides) differing.add(item);
  }
  return differing;
}
