/**
 * Encodes the _matches_ of live queries (SQL subscriptions) as strings, so that they can be keys of maps. A match is
 * one combination of table rows that a query joins; the engine remembers them to find the result rows that a changed
 * row affects. The string has one line for the primary key of each table. Unless each match is its own result row, a
 * last line has the GROUP BY values of its group.
 */
import type { SqlValue } from "@patina/base";
import { keyText } from "../value-text.js";
import type { KeyedPlan } from "./keyed-plan.js";

/** Reads the match that begins at column `start` of a row. */
export function matchText({ sources, unit }: KeyedPlan, row: readonly SqlValue[], start: number): string {
  let at = start;
  const lines = sources.map(({ key: keyColumns }) => {
    const keyValues = row.slice(at, at + keyColumns.length);
    at += keyColumns.length;
    return keyText(keyValues);
  });
  if (unit !== "row") lines.push(keyText(row.slice(at)));
  return lines.join("\n");
}

export function keysOf(match: string): string[] {
  return match.split("\n");
}

export function groupOf(match: string): string {
  return match.slice(match.lastIndexOf("\n") + 1);
}

/**
 * Whether a group's values may contain invalid UTF-8. Such text reaches JavaScript with replacement characters, so the
 * group could not be looked up in SQLite again.
 */
export function isGarbled(group: string): boolean {
  return group.includes("\ufffd");
}
