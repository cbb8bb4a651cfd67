/** Chooses the machines that stay in a list which is too long. It judges them first, so that a limit never hides all that serve. */
import { type EndpointRules, type MachineRow, type RegionMachines, usefulnessOf } from "./judge.js";
import { tagsOf } from "./labels.js";

interface Cut {
  readonly key: readonly unknown[];
  readonly rows: readonly MachineRow[];
}

/** Answers ask again and again while an app stays the same. */
const lastCuts = new WeakMap<readonly MachineRow[], Cut>();

/** At most `max` of the region's rows, in their order. Passing machines stay first, and among equals the tags take turns. */
export function cutMachines(
  region: Omit<RegionMachines, "region">,
  max: number,
  rules: EndpointRules,
): readonly MachineRow[] {
  const { instances, hosts, out } = region;
  if (instances.length <= max) return instances;
  const [key, last] = [[max, rules, hosts, out], lastCuts.get(instances)];
  if (last?.key.every((it, at) => it === key[at]) === true) return last.rows;
  const turns = new Map<string, number>();
  const takeTurn = (tag: string): number => {
    const turn = turns.get(tag) ?? 0;
    turns.set(tag, turn + 1);
    return turn;
  };
  const tagged = instances.map((row) => tagsOf(row).map((tag) => tag.toLowerCase()));
  const counts = new Map<string, number>();
  for (const tags of tagged) for (const tag of tags) counts.set(tag, (counts.get(tag) ?? 0) + 1);
  const judged = instances.map((row, at) => {
    const [rank, tags = []] = [usefulnessOf(region, row, rules), tagged[at]];
    const ofTags = (tags.length === 0 ? [""] : tags).map((tag) => takeTurn(`${rank} ${tag}`));
    // If each machine also has a tag of its own, all have the first turn.
    const rarity = tags.reduce((sum, tag) => sum + 1 / (counts.get(tag) ?? 1), 0);
    return { at, rank, turn: ofTags.reduce((least, turn) => Math.min(least, turn)), rarity };
  });
  const best = judged
    .sort((a, b) => a.rank - b.rank || a.turn - b.turn || b.rarity - a.rarity || a.at - b.at)
    .slice(0, max);
  const staying = new Set(best.map(({ at }) => at));
  const rows = instances.filter((_, at) => staying.has(at));
  lastCuts.set(instances, { key, rows });
  return rows;
}
