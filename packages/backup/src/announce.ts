/**
 * Any member of a cluster may take its next checkpoint (backup). To know what is due without asking the object store,
 * the members announce their checkpoints in a replicated table. The table has one row per `level`, with the newest
 * checkpoint's id (`manifest`). The levels are `base` for a full checkpoint, several for deltas, and `verified` for a
 * base that has passed a test restore.
 */
import { isFutureDated, type Manifest, partsOfId, type Proof } from "@patina/checkpoint";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";
import type { RunningAgent } from "./running-agent.ts";

export async function announce(driver: RunningAgent, database: ReplicatedDatabase, manifest: Manifest): Promise<void> {
  const { id, level, takenAtMs: atMs } = manifest;
  await write(driver, database, { level, manifest: id, atMs });
}

/**
 * Announces that a base has passed a test restore, unless a newer base already has. `atMs` is the object store's time.
 */
export async function announceVerified(
  driver: RunningAgent,
  database: ReplicatedDatabase,
  { base, atMs }: Proof,
): Promise<void> {
  const lastVerifiedId = database.checkpoints.list().find(({ level }) => level === "verified")?.manifest ?? "";
  // Ids sort by generation and time. A base that is dated in the future must not block later announcements.
  const isNewest = base >= lastVerifiedId || isFutureDated(partsOfId(lastVerifiedId)?.takenAtMs ?? 0, atMs);
  if (isNewest) await write(driver, database, { level: "verified", manifest: base, atMs });
}

async function write(driver: RunningAgent, database: ReplicatedDatabase, noted: CheckpointNote): Promise<void> {
  const row = database.checkpoints.buildWrite(noted);
  const outcome = await driver.write({ kind: "rows", rows: [row] });
  if (!outcome.ok) throw outcome.error;
}
