/** Saves the reverted rows in the test's own process, as the agent that starts after a restore would. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { saveRevertedRows } from "../restoring/reverted-rows.ts";
import type { Say } from "../restoring/start-options.ts";
import { findUnsavedDirectories, SAVED_MARKER, UNSAVED_MARKER } from "../salvage/pending-files.ts";

export function saveRowsNow(nodeDir: string, say: Say = () => undefined): void {
  for (const { path: dir, generation } of findUnsavedDirectories(nodeDir)) {
    saveRevertedRows({ dir, generation, nodeDir, databasePath: join(nodeDir, "state.db") }, say);
    renameSync(join(dir, UNSAVED_MARKER), join(dir, SAVED_MARKER));
  }
}
