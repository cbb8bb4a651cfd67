/**
 * Finds the machines (app instances) that `patina move --settle` has to examine. An interrupted move from iad to fra
 * can leave a machine's row in both regions. Such a move is unfinished, or "open".
 *
 * Each region keeps a "move note", such as "leaving for fra", for every machine that recently moved in or out.
 * `readNotes` fetches these notes, and `unfinishedMoves` compares them with the rows, one table at a time. Both go on
 * without a region that fails, and record its name and error in `run.unread`.
 */
import { AppError, messageOf, must } from "@patina/base";
import type { MachineKey } from "./move-regions.ts";
import { hasTable, type NoteRead, notesIn, unfinishedIn } from "./move-screening.ts";
import { type SettleRun, recordUnreadRegion } from "./settle-run.ts";

/**
 * Returns the move notes of each region that responds, and adds the other regions to `unread`. If the caller has
 * named the machines to check (`only`), no notes are needed, so each region's list is empty.
 */
export async function readNotes(run: SettleRun): Promise<Map<string, readonly NoteRead[]>> {
  const { fleet, only: namedMachines, table, connections, unread: failedRegions } = run;
  const reading = Object.keys(fleet.regions).map(async (name) => {
    try {
      return await connections.runWithFailover([name], async (regions) => {
        const region = must(regions[0], "a region");
        const hasRequestedTable = table === undefined || (await hasTable(region, table));
        const notes = namedMachines === undefined ? await notesIn(region) : [];
        return { name, hasRequestedTable, notes };
      });
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
      failedRegions.set(name, messageOf(thrown));
      return undefined;
    }
  });
  const regionResults = (await Promise.all(reading)).filter((result) => result !== undefined);
  const mayTableExist = failedRegions.size > 0 || regionResults.some(({ hasRequestedTable }) => hasRequestedTable);
  if (table !== undefined && !mayTableExist)
    throw new AppError("table-unknown", `no region has a table ${table}`, {
      hint: "Correct --table, or leave it out to settle the moves of all tables.",
    });
  return new Map(
    regionResults.map(({ name, notes }) => [name, notes.filter((it) => table === undefined || it.table === table)]),
  );
}

/**
 * Returns the machines whose moves may be open, which then have to be checked individually. A region that stops
 * responding is removed from `notes`.
 */
export async function unfinishedMoves(run: SettleRun, notes: Map<string, readonly NoteRead[]>): Promise<MachineKey[]> {
  const keys: MachineKey[] = [];
  const allNotes = [...notes.values()].flat();
  for (const table of new Set(allNotes.map((it) => it.table))) {
    const ids = [...new Set(allNotes.filter((it) => it.table === table).map(({ id }) => id))];
    const hasAllRegions = notes.size === Object.keys(run.fleet.regions).length;
    try {
      const unfinishedIds = await run.connections.runWithFailover([...notes.keys()], async (regions) =>
        unfinishedIn(regions, notes, { table, ids }, hasAllRegions),
      );
      keys.push(...unfinishedIds.map((id) => ({ table, id })));
    } catch (thrown) {
      const hasRegionFailed = recordUnreadRegion(run, thrown);
      if (hasRegionFailed) {
        // That region is now in `run.unread`. Start over without it.
        for (const name of run.unread.keys()) notes.delete(name);
        return unfinishedMoves(run, notes);
      }
      // A region has rejected the bulk read, so every machine of this table must be checked individually.
      for (const id of ids) keys.push({ table, id });
    }
  }
  return keys;
}
