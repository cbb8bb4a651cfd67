/** A match as text: one line for the key of each source, and a last line for its group. */
import type { SqlValue } from "@patina/base";
import { keyText } from "../value-text.js";
import type { KeyedPlan } from "./keyed-plan.js";

/** Reads the match that begins at column `start` of a row. */
export function matchText({ sources, unit }: KeyedPlan, row: readonly SqlValue[], start: number): string {
  let at = start;
  const lines = sources.map(({ key }) => keyText(row.slice(at, (at += key.length))));
  if (unit !== "row") lines.push(keyText(row.slice(at)));
  return lines.join("\n");
}

export function keysOf(match: string): string[] {
  return match.split("\n");
}

export function groupOf(match: string): string {
  return match.slice(match.lastIndexOf("\n") + 1);
}

/** Text that is not UTF-8 reaches JavaScript with replacement characters, so SQLite would not find its group again. */
export function isGarbled(group: string): boolean {
  return group.includes("\ufffd");
}
