/**
 * Finds the newest checkpoints without asking the object store. A member that takes or verifies a checkpoint announces
 * it in a replicated table, whose rows are called notes. This file picks out the announcements for the cluster's
 * current generation (the period since its last restore).
 */
import { isFutureDated, partsOfId } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";

export interface AnnouncedCheckpoints {
  /** The id of the newest checkpoint, whether full or incremental. */
  readonly newest: string | undefined;
  /** The id of the newest full checkpoint. */
  readonly base: string | undefined;
  /** The announcement of the last successful test restore. */
  readonly verified: CheckpointNote | undefined;
}

/**
 * `notes` has at most one note for each level (kind) of checkpoint. A note's `manifest` is the checkpoint's id, and ids
 * sort by time. Checkpoints that are dated in the future do not count.
 */
export function announcedIn(notes: readonly CheckpointNote[], generation: number, nowMs: number): AnnouncedCheckpoints {
  const currentNotes = notes.filter(({ manifest }) => {
    const parts = partsOfId(manifest);
    return parts?.generation === generation && !isFutureDated(parts.takenAtMs, nowMs);
  });
  // A note of the level `verified` announces a test restore rather than a new checkpoint.
  const checkpointIds = currentNotes.flatMap(({ level, manifest }) => (level === "verified" ? [] : manifest));
  return {
    newest: checkpointIds.sort().at(-1),
    base: currentNotes.find(({ level }) => level === "base")?.manifest,
    verified: currentNotes.find(({ level }) => level === "verified"),
  };
}

/** Returns when the newest announced checkpoint was taken, or 0 if there is none. */
export function newestAnnouncedMs(notes: readonly CheckpointNote[], generation: number, nowMs: number): number {
  return partsOfId(announcedIn(notes, generation, nowMs).newest ?? "")?.takenAtMs ?? 0;
}
