/**
 * Detects a machine that has ended up in two regions. For example, it moved from iad to fra, a restore brought its row
 * back in iad, and that row then moved to syd. Only the operator can decide which of the two should stay.
 */
import type { MachineAt } from "./in-region.js";
import { hasRowWithUnexpiredNote } from "./lives.js";
import type { SettlementPlan } from "./settling.js";
import type { Survey } from "./survey.js";

/**
 * Returns the regions between which the operator must choose, or undefined if there is no duplicate. `survey` holds
 * what each region has for one machine id: a row, and a note that records its last move.
 */
export function findDuplicates(survey: Survey): SettlementPlan | undefined {
  const currentRows = survey.placesWithCurrentRow(); // This omits the old rows that moves have left behind.
  // Notes expire, so a row that still has its note has moved recently.
  const recentlyMoved = currentRows.filter(hasRowWithUnexpiredNote);
  const hasTwinInSameApp = (row: MachineAt): boolean => recentlyMoved.some((it) => it !== row && it.app === row.app);
  const duplicates = recentlyMoved.filter(hasTwinInSameApp);
  if (duplicates.length === 0) return undefined;
  return { kind: "ambiguous", regions: duplicates.map(({ region }) => region) };
}
