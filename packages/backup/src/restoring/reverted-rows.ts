/**
 * Saves the rows that an operator's restore reverts, so that `patina salvage replay` can write them back. That takes too
 * long for a switch, which therefore only leaves a marker in the old directory. The agent that then runs on the new
 * database has `saveRevertedRows` called in a child process; see `row-saver.ts`.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DATABASE_FILE, type GenerationRecord, type Manifest, manifestHoldings } from "@patina/checkpoint";
import { generationIn, type SalvageOptions } from "@patina/database";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { INDEX_TABLES } from "@patina/router";
import { removeDurably, writeDurably } from "@patina/system";
import { z } from "zod";
import type { Say, StartOptions } from "./start-options.ts";
import { type Commit, hasWrittenLate, isOwnWriteSince } from "./late-rows.ts";
import { findOldDirectories, LATE_ROWS_FILE, REVERTED_ROWS_FILE, UNSAVED_MARKER } from "../salvage/pending-files.ts";
import { salvageReadable } from "../salvage/salvage-readable.ts";

export interface OldData extends Pick<StartOptions, "nodeDir" | "say"> {
  /** Set if the agent may have acknowledged rows after the restore was committed. */
  readonly missedCommit?: Commit | undefined;
}

/** Everything that the work needs from the store, so that it can be done without the store. */
const markerSchema = z.object({
  cluster: z.string(),
  /** The versions that the restored checkpoint has, as its manifest lists them. */
  holdings: z.record(z.string(), z.string()),
  keepsLeases: z.boolean(),
  startsEmpty: z.boolean(),
  missedCommit: z
    .object({ node: z.string(), atMs: z.number(), heardByMs: z.number(), nowMs: z.number(), isLeftBehind: z.boolean() })
    .optional(),
});

/**
 * Marks the old database as one whose rows beyond the checkpoint `fence` are still to be saved. Call it before each
 * attempt to swap the directories. The marker counts only once its directory has been moved aside. Throws if the disk
 * is not writable.
 *
 * `startsEmpty` says that the agent will copy the new generation from its peers, instead of restoring it.
 */
export function noteRevertedRows(
  { nodeDir, missedCommit }: OldData,
  { cluster, holdings }: Manifest,
  record: GenerationRecord | undefined,
  { startsEmpty = false } = {},
): void {
  if (!existsSync(join(nodeDir, DATABASE_FILE))) return;
  const keepsLeases = record?.keepLeased === true;
  const marker: z.infer<typeof markerSchema> = { cluster, holdings, keepsLeases, startsEmpty, missedCommit };
  writeDurably(join(nodeDir, UNSAVED_MARKER), JSON.stringify(marker));
}

export interface SaveRequest {
  /** The marked directory, and the generation that replaced it. */
  readonly dir: string;
  readonly generation: number;
  readonly nodeDir: string;
  /** The running agent's database. */
  readonly databasePath: string;
}

/**
 * Saves the marked database's rows that the checkpoint lacks. Existing files are rewritten, because they may come from
 * an interrupted attempt. It leaves the marker in place, and throws if it cannot finish.
 */
export function saveRevertedRows(request: SaveRequest, say: Say): void {
  const { dir } = request;
  const marker = markerSchema.parse(JSON.parse(readFileSync(join(dir, UNSAVED_MARKER), "utf8")));
  const { missedCommit, keepsLeases } = marker;
  // A database that is still being copied lacks rows that nobody has deleted.
  const restored = marker.startsEmpty ? undefined : successorOf(request);
  // A router need not save its index of which regions run each app, because the regions publish that again.
  const except = marker.cluster === GLOBAL_CLUSTER ? INDEX_TABLES : [];
  const save = (file: string, only: SalvageOptions["only"]): number =>
    salvageReadable(join(dir, DATABASE_FILE), manifestHoldings(marker), join(dir, file), {
      restored,
      except,
      only,
      say,
    });

  removeDurably(join(dir, LATE_ROWS_FILE));
  let lastWriteMs: number | undefined;
  const rows = save(REVERTED_ROWS_FILE, (row) => {
    if (missedCommit !== undefined && isOwnWriteSince(missedCommit, row))
      lastWriteMs = Math.max(lastWriteMs ?? 0, Date.parse(row.at));
    return true;
  });
  say("saved the rows that the checkpoint lacks", { rows, file: REVERTED_ROWS_FILE });
  if (missedCommit === undefined || lastWriteMs === undefined || !hasWrittenLate(missedCommit, lastWriteMs)) return;

  // The first file keeps the late rows too, as in 0.7.0.
  const lateRows = save(LATE_ROWS_FILE, (row, inRestored) => {
    if (!isOwnWriteSince(missedCommit, row) || inRestored.hasSameValues()) return false;
    // The holder of a lease may already have changed a row that was carried over.
    return !(keepsLeases && inRestored.wasRewrittenBy(missedCommit.node));
  });
  if (lateRows === 0) return;
  // Two equal files would have the same id.
  if (lateRows === rows) removeDurably(join(dir, REVERTED_ROWS_FILE));
  say("saved the rows that this agent acknowledged after the restore", { rows: lateRows, file: LATE_ROWS_FILE });
}

/**
 * Returns the database that replaced the marked one. After a further restore, the running agent's database would mix
 * that restore's effects with this one's, so it is used only if the direct successor is gone.
 */
function successorOf({ dir, generation, nodeDir, databasePath }: SaveRequest): string {
  const others = findOldDirectories(nodeDir).flatMap(({ path }) => (path === dir ? [] : join(path, DATABASE_FILE)));
  const isSuccessor = (path: string): boolean => {
    try {
      return generationIn(path) === generation;
    } catch {
      return false;
    }
  };
  return [databasePath, ...others].find(isSuccessor) ?? databasePath;
}
