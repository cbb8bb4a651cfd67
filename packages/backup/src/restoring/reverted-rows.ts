/** Saves the rows that an operator's restore reverts, so that `patina salvage replay` can write them back. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { DATABASE_FILE, type Manifest, manifestHoldings } from "@patina/checkpoint";
import type { SalvageOptions } from "@patina/database";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { INDEX_TABLES } from "@patina/router";
import { removeDurably } from "@patina/system";
import type { StartOptions } from "./start-options.ts";
import { type Commit, hasWrittenLate, isOwnWriteSince } from "./late-rows.ts";
import { LATE_ROWS_FILE, REVERTED_ROWS_FILE } from "../salvage/pending-files.ts";
import { salvageReadable } from "../salvage/salvage-readable.ts";

export interface OldData extends Pick<StartOptions, "nodeDir" | "say"> {
  /** Set if the agent may have acknowledged rows after the restore was committed. */
  readonly missedCommit?: Commit | undefined;
}

/**
 * Saves the old database's rows that the checkpoint lacks. Existing files are rewritten, because they may come from an
 * interrupted restore. `restored` is the path of the new database, if there is one.
 */
export function saveRevertedRows(
  { nodeDir, say, missedCommit }: OldData,
  checkpoint: Manifest,
  restored?: string,
): void {
  const database = join(nodeDir, DATABASE_FILE);
  if (!existsSync(database)) return;
  // A router need not save its index of which regions run each app, because the regions publish that again.
  const except = checkpoint.cluster === GLOBAL_CLUSTER ? INDEX_TABLES : [];
  const save = (file: string, only: SalvageOptions["only"]): number =>
    salvageReadable(database, manifestHoldings(checkpoint), join(nodeDir, file), { restored, except, only, say });
  try {
    removeDurably(join(nodeDir, LATE_ROWS_FILE));
    let lastWriteMs: number | undefined;
    const rows = save(REVERTED_ROWS_FILE, (row) => {
      if (missedCommit !== undefined && isOwnWriteSince(missedCommit, row))
        lastWriteMs = Math.max(lastWriteMs ?? 0, Date.parse(row.at));
      return true;
    });
    say("saved the rows that the checkpoint lacks", { rows, file: REVERTED_ROWS_FILE });
    if (missedCommit === undefined || lastWriteMs === undefined || !hasWrittenLate(missedCommit, lastWriteMs)) return;

    // The first file keeps the late rows too, as in 0.7.0.
    const lateRows = save(LATE_ROWS_FILE, (row, isRestored) => isOwnWriteSince(missedCommit, row) && !isRestored());
    if (lateRows === 0) return;
    // Two equal files would have the same id.
    if (lateRows === rows) removeDurably(join(nodeDir, REVERTED_ROWS_FILE));
    say("saved the rows that this agent acknowledged after the restore", { rows: lateRows, file: LATE_ROWS_FILE });
  } catch (thrown) {
    // The database itself is kept, so an unreadable one must not block the recovery.
    say("cannot save the rows that the checkpoint lacks", { reason: messageOf(thrown) });
  }
}
