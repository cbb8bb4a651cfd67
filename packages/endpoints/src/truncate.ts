/**
 * Chooses which machines to keep when an app has more in one region than a response may hold.
 *
 * Healthier machines come first, so that stopped machines never crowd out healthy ones. Equally healthy machines are
 * picked in rounds, one per tag in each round. For example, with 500 machines tagged `replica` and one tagged
 * `primary`, the first round picks one of each, so a client that filters by `primary` still finds its machine.
 */
import { type EndpointRules, isStartedRow, readColumn } from "./endpoint-rules.ts";
import { type MachineRow, tagsOf } from "./labels.ts";
import { canFailOpen } from "./out.ts";
import type { RegionMachines } from "./region-machines.ts";
import { assessRow } from "./row-health.ts";

type AppInRegion = Omit<RegionMachines, "region">;

/** Machines with a lower rank are kept first. */
const RANK = {
  healthy: 0,
  usableWhenFailingOpen: 1,
  startedButExcluded: 2,
  stopped: 3,
  startedWithoutAddress: 4,
  stoppedWithoutAddress: 5,
} as const;

/** Machines without tags take part in the rounds as if they shared one tag. */
const UNTAGGED = [""];

interface Candidate {
  readonly rowIndex: number;
  readonly rank: number;
  /** The number of earlier machines with the same rank and tag. With several tags, the lowest number counts. */
  readonly round: number;
  /** Higher for rarer tags. It breaks the tie if every machine has a unique tag, and so is in the first round. */
  readonly rarity: number;
}

interface Truncation {
  /** The inputs, other than the rows, from which the result was computed. */
  readonly key: readonly unknown[];
  readonly rows: readonly MachineRow[];
}

/** Caches the last result for each array of rows, because an unchanged app is requested many times. */
const lastTruncations = new WeakMap<readonly MachineRow[], Truncation>();

/** Returns at most `max` of the region's rows, in their original order. */
export function truncateMachines(region: AppInRegion, max: number, rules: EndpointRules): readonly MachineRow[] {
  const { instances, hosts, out } = region;
  if (instances.length <= max) return instances;
  const key = [max, rules, hosts, out];
  const cached = lastTruncations.get(instances);
  if (cached?.key.every((input, index) => input === key[index]) === true) return cached.rows;

  const chosen = rateRows(region, rules).sort(mostUsefulFirst).slice(0, max);
  const chosenIndexes = new Set(chosen.map(({ rowIndex }) => rowIndex));
  const rows = instances.filter((_, rowIndex) => chosenIndexes.has(rowIndex));
  lastTruncations.set(instances, { key, rows });
  return rows;
}

function rateRows(region: AppInRegion, rules: EndpointRules): Candidate[] {
  const tagsByRow = region.instances.map((row) => tagsOf(row).map((tag) => tag.toLowerCase()));
  const countByTag = new Map<string, number>();
  for (const tags of tagsByRow) {
    for (const tag of tags) countByTag.set(tag, (countByTag.get(tag) ?? 0) + 1);
  }

  const nextRounds = new Map<string, number>();
  return region.instances.map((row, rowIndex) => {
    const rank = rankByHealth(region, row, rules);
    const tags = tagsByRow[rowIndex] ?? [];
    let earliestRound = Infinity;
    for (const tag of tags.length === 0 ? UNTAGGED : tags) {
      const rankAndTag = `${rank} ${tag}`;
      const round = nextRounds.get(rankAndTag) ?? 0;
      nextRounds.set(rankAndTag, round + 1);
      earliestRound = Math.min(earliestRound, round);
    }
    const rarity = tags.reduce((sum, tag) => sum + 1 / (countByTag.get(tag) ?? 1), 0);
    return { rowIndex, rank, round: earliestRound, rarity };
  });
}

function rankByHealth({ hosts, out }: AppInRegion, row: MachineRow, rules: EndpointRules): number {
  const isStarted = isStartedRow(row, rules);
  // The address is not validated, because parsing it for every row after each change would take most of the time.
  const address = readColumn(row, rules.addressColumn);
  const hasAddress = typeof address === "string" && address !== "";
  if (!hasAddress) return isStarted ? RANK.startedWithoutAddress : RANK.stoppedWithoutAddress;
  if (!isStarted) return RANK.stopped;
  const { reason } = assessRow(row, hosts, out, rules);
  if (reason === undefined) return RANK.healthy;
  return canFailOpen(reason) ? RANK.usableWhenFailingOpen : RANK.startedButExcluded;
}

function mostUsefulFirst(a: Candidate, b: Candidate): number {
  return a.rank - b.rank || a.round - b.round || b.rarity - a.rarity || a.rowIndex - b.rowIndex;
}
