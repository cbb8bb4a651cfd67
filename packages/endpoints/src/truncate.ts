/**
 * Chooses which machines to keep when an app has more in one region than a response may hold. Health is evaluated
 * first, so that the limit never fills the response with stopped machines while it leaves out the healthy ones.
 */
import { type EndpointRules, type MachineRow, type RegionMachines, truncationRankOf } from "./judge.js";
import { tagsOf } from "./labels.js";

interface Truncation {
  /** The inputs, other than the rows, from which the result was computed. */
  readonly key: readonly unknown[];
  readonly rows: readonly MachineRow[];
}

/** Caches the last result for each array of rows, because an unchanged app is requested many times. */
const lastTruncations = new WeakMap<readonly MachineRow[], Truncation>();

/**
 * Returns at most `max` of the region's rows, in their original order. Healthy machines are kept first. Equally healthy
 * machines are picked from each tag in turn, so that a rare tag such as `primary` keeps its machine.
 */
export function truncateMachines(
  region: Omit<RegionMachines, "region">,
  max: number,
  rules: EndpointRules,
): readonly MachineRow[] {
  const { instances, hosts, out } = region;
  if (instances.length <= max) return instances;
  const key = [max, rules, hosts, out];
  const last = lastTruncations.get(instances);
  if (last?.key.every((it, at) => it === key[at]) === true) return last.rows;
  // A machine's turn is the number of earlier machines with the same rank and tag. With several tags, its earliest turn
  // counts.
  const turns = new Map<string, number>();
  const takeTurn = (tag: string): number => {
    const turn = turns.get(tag) ?? 0;
    turns.set(tag, turn + 1);
    return turn;
  };
  const tagsByRow = instances.map((row) => tagsOf(row).map((tag) => tag.toLowerCase()));
  const counts = new Map<string, number>();
  for (const tags of tagsByRow) for (const tag of tags) counts.set(tag, (counts.get(tag) ?? 0) + 1);
  const judged = instances.map((row, at) => {
    const rank = truncationRankOf(region, row, rules); // Lower is more useful, and 0 is healthy.
    const tags = tagsByRow[at] ?? [];
    const turnsOfTags = (tags.length === 0 ? [""] : tags).map((tag) => takeTurn(`${rank} ${tag}`));
    // If every machine also has a unique tag, all machines get the first turn. Rarer tags then break the tie.
    const rarity = tags.reduce((sum, tag) => sum + 1 / (counts.get(tag) ?? 1), 0);
    return { at, rank, turn: turnsOfTags.reduce((least, turn) => Math.min(least, turn)), rarity };
  });
  const best = judged
    .sort((a, b) => a.rank - b.rank || a.turn - b.turn || b.rarity - a.rarity || a.at - b.at)
    .slice(0, max);
  const staying = new Set(best.map(({ at }) => at));
  const rows = instances.filter((_, at) => staying.has(at));
  lastTruncations.set(instances, { key, rows });
  return rows;
}
