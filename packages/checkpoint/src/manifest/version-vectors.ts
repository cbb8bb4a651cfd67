/**
 * Compares checkpoints by the writes that they contain, so that a restore can choose the most complete one.
 *
 * Each origin (an agent's database) numbers its transactions, and those numbers are called versions. A checkpoint's
 * `holdings` are its version vector. For example, `{ a: "1-9", b: "1-3" }` includes `{ a: "1-5" }`, but not
 * `{ b: "1-4" }`. A state (a checkpoint's content) that no other state includes is called a tip.
 */
import { Ranges } from "@patina/base";
import type { Manifest } from "./manifest.ts";

type WithHoldings = Pick<Manifest, "holdings">;

export function hasAllWritesOf(whole: WithHoldings, part: WithHoldings): boolean {
  return Object.entries(part.holdings).every(([origin, versions]) => {
    const versionsInWhole = whole.holdings[origin] ?? "";
    return versionsInWhole === versions || Ranges.parse(versions).subtract(Ranges.parse(versionsInWhole)).isEmpty;
  });
}

/**
 * Returns the states that no other state includes, those with the most versions first. Among equal states, it keeps the
 * newest.
 */
export function tipsOf<State extends WithHoldings>(newestFirst: readonly State[]): State[] {
  let tips: State[] = [];
  for (const state of newestFirst) {
    if (tips.some((tip) => hasAllWritesOf(tip, state))) continue;
    // This state is a new tip, and replaces the tips that it includes.
    tips = [...tips.filter((tip) => !hasAllWritesOf(state, tip)), state];
  }
  return tips.sort((a, b) => versionsIn(b) - versionsIn(a));
}

function versionsIn({ holdings }: WithHoldings): number {
  return Object.values(holdings).reduce((sum, versions) => sum + Ranges.parse(versions).size, 0);
}
