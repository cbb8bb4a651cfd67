/**
 * Tells the operator how to remove stale apps (`ghosts`), which the global index still lists for a region that no
 * longer has them. A region that loses many apps at once, for example in a restore, does not withdraw them until an
 * operator confirms it. `patina verify` and the restore commands print these hints.
 */
import { AppError } from "@patina/base";
import { agentsOf, checkIndex, findRouter, type Fleet, type IndexCheck, regionOfEntry } from "@patina/operator";
import { type FleetFlags, addFleetFlag } from "../help/suggestions.ts";
import { counted, note } from "../output.ts";

/** A region removes up to this many lost apps from the index by itself, so a restore does not warn of so few. */
const NEVER_HELD_MAX = 10;

export function staleIndexHints({ ghosts }: IndexCheck, flags: FleetFlags): string[] {
  return [...new Set(ghosts.map(regionOfEntry))].map(
    (region) =>
      `If ${region} has lost many apps at once, confirm that they are gone: ${withdrawCommand(region, flags)}\n`,
  );
}

/** Prints a hint if a region that was just restored or rolled back has left many stale apps in the index. */
export async function warnOfStaleIndexApps(fleet: Fleet, region: string, flags: FleetFlags): Promise<void> {
  try {
    const { ghosts } = await checkIndex(
      { ...fleet, regions: { [region]: agentsOf(fleet, region) } },
      await findRouter(fleet),
    );
    if (ghosts.length <= NEVER_HELD_MAX) return;
    note(
      `The index still lists ${counted(ghosts.length, "app")} that ${region} no longer has. If \`${addFleetFlag("patina verify --all", flags)}\` names them, confirm that they are gone: ${withdrawCommand(region, flags)}`,
    );
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown; // An unreachable index must not fail the restore.
  }
}

function withdrawCommand(region: string, flags: FleetFlags): string {
  return addFleetFlag(`patina apps withdraw --region ${region}`, flags);
}
