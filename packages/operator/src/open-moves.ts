/**
 * Finds and settles open machine moves, for `patina move --settle`, `patina verify` and restores. A move between
 * regions takes several steps, which each region records in a move note. An interruption or a restore can leave the
 * move unfinished, or "open". Settling performs the steps that complete or cancel it. If a move needs an operator's
 * decision, it is returned with the problem and a remedy.
 */
import type { MoveStep } from "@patina/moves";
import { systemNow } from "@patina/system";
import type { Fleet } from "./fleet-file.ts";
import { mapLimited } from "./map-limited.ts";
import { progressMessageOf, type MachineKey } from "./move-regions.ts";
import { type MoveProblem, problemOfError } from "./open-move-problems.ts";
import { readNotes, unfinishedMoves } from "./open-move-search.ts";
import { RegionConnections } from "./region-connections.ts";
import { settleOne } from "./settle-one-move.ts";
import { type SettleMoves, type SettleRun, recordUnreadRegion } from "./settle-run.ts";

export interface OpenMove extends MachineKey, MoveProblem {}

export interface SettledMove extends MachineKey {
  /** Describes what the steps have changed, for the operator. */
  readonly effects: readonly string[];
}

export interface MovesFound {
  readonly settled: readonly SettledMove[];
  readonly open: readonly OpenMove[];
  /** The regions that could not be read. Their part in any move is unknown. */
  readonly unread: readonly { readonly region: string; readonly reason: string }[];
}

const POLL_EVERY_MS = 500;

/**
 * Settles the open moves, or only reports them if `mayWrite` is false. A failing region is listed in `unread` and
 * causes no exception, because a restore must work without that region. Throws `table-unknown` if no region has the
 * requested table.
 */
export async function settleMoves(options: SettleMoves): Promise<MovesFound> {
  const run: SettleRun = { ...options, connections: new RegionConnections(options.fleet), unread: new Map() };
  const notesByRegion = await readNotes(run);
  const machines = options.only ?? (await unfinishedMoves(run, notesByRegion));
  const regionNames = [...notesByRegion.keys()];
  const settled: SettledMove[] = [];
  const open: OpenMove[] = [];
  await mapLimited(machines, async ({ table, id }) => {
    const steps: MoveStep[] = []; // `settleOne` appends each step that it performs.
    try {
      const moveProblem = await run.connections.runWithFailover(regionNames, async (regions) =>
        settleOne({ table, id }, regions, run, steps),
      );
      if (moveProblem !== undefined) open.push({ table, id, ...moveProblem });
      else if (steps.length > 0)
        settled.push({ table, id, effects: steps.flatMap((step) => progressMessageOf(step) ?? []) });
    } catch (thrown) {
      // If a whole region has failed, `recordUnreadRegion` adds the region to `run.unread` and returns true. Any other
      // error concerns only this move, which stays open.
      if (!recordUnreadRegion(run, thrown)) open.push({ table, id, ...problemOfError(thrown) });
    }
  });
  const byId = (a: MachineKey, b: MachineKey): number => (a.id < b.id ? -1 : 1);
  const unread = [...run.unread].map(([region, reason]) => ({ region, reason }));
  return { settled: settled.sort(byId), open: open.sort(byId), unread };
}

/** Returns the moves that stay open for `withinMs`, so that a move in progress is not reported. Changes nothing. */
export async function persistentOpenMoves(fleet: Fleet, withinMs: number): Promise<MovesFound> {
  const untilMs = systemNow().monotonicMs + withinMs;
  let found = await settleMoves({ fleet, mayWrite: false });
  while (found.open.length > 0 && systemNow().monotonicMs < untilMs) {
    await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
    const again = await settleMoves({ fleet, mayWrite: false, only: found.open });
    // Keep the unread regions of earlier passes. Such a region may have responded now, but this pass checked only the
    // known open moves, and did not search the region for others.
    const unread = new Map([...found.unread, ...again.unread].map((it) => [it.region, it]));
    found = { ...again, unread: [...unread.values()] };
  }
  return found;
}
