/**
 * A live query (a SQL subscription) remembers which table rows it has joined, to find the results that a change
 * affects. In `tasks JOIN hosts`, task 7 with host 2 is one such _match_. This file encodes a match as a string, so
 * that it can be the key of a map. The string has one line for each table's primary key: one for 7, and one for 2.
 */
import type { SqlValue } from "@patina/base";
import { keyText } from "../value-text.ts";
import type { KeyedPlan } from "./keyed-plan.ts";

/** Reads the match that begins at column `start` of a row. `sources` are the tables in the query's FROM clause. */
export function matchText({ sources, unit }: KeyedPlan, row: readonly SqlValue[], start: number): string {
  let at = start;
  const lines = sources.map(({ key: keyColumns }) => {
    const keyValues = row.slice(at, at + keyColumns.length);
    at += keyColumns.length;
    return keyText(keyValues);
  });
  // If the result cannot be updated row by row, a last line holds the match's GROUP BY values, if any.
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
 * Invalid UTF-8 reaches JavaScript as replacement characters, so a group with such values could not be looked up in
 * SQLite again.
 */
export function mayHaveInvalidUtf8(group: string): boolean {
  return group.includes("\ufffd");
}
