/**
 * A live query (a SQL subscription) with GROUP BY remembers its _matches_: the rows, or joined rows, in each group.
 * This file brings a group's matches up to date before the group is recomputed. Otherwise, a query that counts the
 * tasks on each host could go wrong like this:
 *
 * 1. Task 7 is inserted on host 2. The query has not been notified yet, so it remembers no match for task 7.
 * 2. Another change makes the query recompute host 2's count, which now includes task 7.
 * 3. Task 7 is deleted. Neither the database nor a match links task 7 to host 2, so the count stays too high.
 */
import { must } from "@patina/base";
import type { GroupStatements } from "../plan/keyed-plan.ts";
import { mayHaveInvalidUtf8 } from "../plan/match.ts";
import { firstSourceKey, type MatchTracker } from "./match-tracker.ts";

/** Updates the matches of `groups`. If a row has moved to or from another group, adds that group to `groups`. */
export function syncGroups<Query>(
  matches: MatchTracker<Query>,
  statements: GroupStatements,
  groups: Set<string>,
): "synced" | "needs-whole-run" {
  // The loop also visits the groups that it adds, because those groups will be recomputed too.
  for (const group of groups) {
    // `group` holds the GROUP BY values as text. Decoding alters invalid UTF-8, so SQLite would not find such a group.
    if (mayHaveInvalidUtf8(group)) return "needs-whole-run";
    const matchesInDatabase = matches.read(statements, group);
    const differing = symmetricDifference(matches.remembered.inGroup(group), matchesInDatabase);
    // Matches are refreshed for one table row at a time. Every match includes a row of the first table in FROM, so
    // refreshing those rows covers all the differing matches.
    const keys = new Set([...differing].map(firstSourceKey));
    for (const key of keys) {
      const firstTable = must(matches.remembered.sources[0], "a source");
      // The affected groups are those that the row was in and is in now.
      for (const affectedGroup of matches.refreshAndListGroups(firstTable, key)) groups.add(affectedGroup);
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
