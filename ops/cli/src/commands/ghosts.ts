/** Tells the operator how to remove apps that only the index has. A region does not withdraw many at once on its own. */
import { AppError } from "@patina/base";
import { agentsOf, checkIndex, findRouter, type Fleet, type IndexCheck, regionOfEntry } from "@patina/operator";
import { counted, note } from "../output.js";

/** A border removes this many apps without confirmation. */
const NEVER_HELD_MAX = 10;

export function ghostRemedies({ ghosts }: IndexCheck): string[] {
  return [...new Set(ghosts.map(regionOfEntry))].map(
    (region) =>
      `If ${region} has lost many apps at once, confirm that they are gone: patina apps withdraw --region ${region}\n`,
  );
}

/** For a region that has just gone back to a checkpoint. */
export async function noteGhosts(fleet: Fleet, region: string): Promise<void> {
  try {
    const { ghosts } = await checkIndex(
      { ...fleet, regions: { [region]: agentsOf(fleet, region) } },
      await findRouter(fleet),
    );
    if (ghosts.length <= NEVER_HELD_MAX) return;
    note(
      `The index still lists ${counted(ghosts.length, "app")} that ${region} no longer has. If \`patina verify --all\` names them, confirm that they are gone: patina apps withdraw --region ${region}`,
    );
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown; // A restore must work without the global tier.
  }
}
