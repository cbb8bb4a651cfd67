/**
 * A live query (a SQL subscription) with GROUP BY remembers which rows, or joined rows, are in each group. These are
 * its _matches_. This file brings them up to date before a group is recomputed, which prevents the following race:
 *
 * 1. A task is inserted, but the query has not been notified yet, and so remembers no match for it.
 * 2. The task's group is recomputed for another reason, and its count now includes the task.
 * 3. The task is deleted. Without a match, the query cannot tell which group to recompute, so the count stays wrong.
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
  // Added groups will be recomputed too, so this loop also visits them.
  for (const group of groups) {
    // `group` is the GROUP BY values as text. If they had invalid UTF-8, they cannot be looked up in SQLite again.
    if (isGarbled(group)) return "needs-whole-run";
    const matchesInDatabase = matches.read(statements, group);
    const differing = symmetricDifference(matches.remembered.inGroup(group), matchesInDatabase);
    // Matches are reread by table row. In `tasks JOIN hosts`, every match has a task, so the first table is enough.
    const keys = new Set([...differing].map(firstSourceKey));
    for (const key of keys) {
      const firstTable = must(matches.remembered.sources[0], "a source");
      // `refresh` remembers the row's current matches, and returns the groups that the row was in and is in now.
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
