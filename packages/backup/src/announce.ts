/**
 * Tells all members of a cluster about a new checkpoint, or about a base (full checkpoint) that has passed a test
 * restore. Each announcement is a row in a replicated table, so members know what is due without asking the store.
 */
import { isFutureDated, type Manifest, partsOfId, type Proof } from "@patina/checkpoint";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";
import type { RunningAgent } from "./running-agent.js";

/** Announces a new checkpoint to all members, through a replicated table. */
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
  const row = database.checkpoints.note(noted);
  const outcome = await driver.write({ kind: "rows", rows: [row] });
  if (!outcome.ok) throw outcome.error;
}
