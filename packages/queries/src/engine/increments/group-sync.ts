/**
 * Prepares the GROUP BY groups of a live query (a SQL subscription) for being recomputed. The query remembers which
 * rows, or joined combinations of rows, make up each group. These are the group's _matches_.
 *
 * The database can be ahead of the changes that have been reported. Suppose that a group's `count(*)` is about to
 * include task 9, whose insert has not been reported yet. If task 9 is deleted before that report arrives, only a
 * remembered match can tell which group has to be counted again. So the matches are brought up to date first.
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
    // A group whose values contain invalid UTF-8 cannot be looked up in SQLite again.
    if (isGarbled(group)) return "needs-whole-run";
    const inDatabase = matches.read(statements, group);
    const differing = symmetricDifference(matches.remembered.inGroup(group), inDatabase);
    // Every match has a row of the first table in FROM, so it can be refreshed through that row's key.
    const keys = new Set([...differing].map(firstSourceKey));
    for (const key of keys) {
      const firstSource = must(matches.remembered.sources[0], "a source");
      for (const affectedGroup of matches.refresh(firstSource, key)) groups.add(affectedGroup);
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
