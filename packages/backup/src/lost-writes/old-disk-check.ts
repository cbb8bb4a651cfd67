/**
 * Checks at startup whether the agent's database is an old copy, such as a disk restored from a snapshot.
 *
 * A database numbers its transactions (its "versions") under an id of its own (its "origin"). Suppose that the snapshot
 * ends at version 40, but the backup already has version 41. The agent's next write would be a second, different
 * version 41, and no restore could merge the two states. This file therefore records its suspicion in the database's
 * `lineage.storeDoubt`, so that the agent can switch to a new origin before it writes.
 */
import { Ranges } from "@patina/base";
import { type ObjectStore, readLostWrites, readNewestManifests } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import { withStoreTimeout } from "../restoring/prepare-data-dir.ts";
import { newestAnnouncedMs } from "../schedule/announced.ts";

/**
 * If the store is slower than this, the database stays unconfirmed. At worst it then takes a new origin, which is
 * always safe.
 */
const ANSWER_WITHIN_MS = 1500;

/** The store failed, was too slow, or could not settle the question. */
const UNCONFIRMED = "unconfirmed";

type Verdict = "current" | "old-copy" | typeof UNCONFIRMED;

type Database = Pick<ReplicatedDatabase, "cluster" | "origin" | "held" | "checkpoints" | "lineage">;

/**
 * Call this before the agent's first write. If the store has already failed during this start, pass the reason as
 * `storeFailure`, and the store is not asked again. Never throws.
 */
export async function checkForOldDisk(database: Database, objects: ObjectStore, storeFailure?: string): Promise<void> {
  const lastOwnVersion = database.held.get(database.origin)?.head ?? 0;
  // A database that has never written anything is not checked.
  if (lastOwnVersion === 0) return;
  const asking =
    storeFailure === undefined ? askStore(database, objects, lastOwnVersion) : Promise.resolve<Verdict>(UNCONFIRMED);
  const verdict = await withStoreTimeout<Verdict>(asking, ANSWER_WITHIN_MS, objects).catch((): Verdict => UNCONFIRMED);
  if (verdict !== "current") database.lineage.storeDoubt = verdict;
}

/**
 * Looks for later versions in the backup. Members announce their checkpoints in a replicated table. If the store has no
 * checkpoints despite such announcements, it may be an empty mount point, and proves nothing.
 */
async function askStore(database: Database, objects: ObjectStore, lastOwnVersion: number): Promise<Verdict> {
  const { cluster, origin } = database;
  const announcements = database.checkpoints.list();
  const readNewest = async (nowMs: number) =>
    readNewestManifests(objects, {
      cluster,
      nowMs,
      sinceMs: newestAnnouncedMs(announcements, cluster.generation, nowMs),
    });
  const [manifests, lostWrites] = await Promise.all([
    objects.now().then(readNewest),
    readLostWrites(objects, cluster.name, cluster.generation),
  ]);
  if (manifests.length === 0 && announcements.length > 0) return UNCONFIRMED;
  // The manifests describe the newest checkpoints, and `lostWrites` describes any with writes that the members may
  // lack. In both, `holdings` lists the checkpoint's versions of each origin.
  const ownVersions = Ranges.of(1, lastOwnVersion);
  const hasLaterVersions = [...manifests, ...lostWrites].some(({ holdings }) => {
    const backedUpVersions = Ranges.parse(holdings[origin] ?? "");
    return !backedUpVersions.subtract(ownVersions).isEmpty;
  });
  return hasLaterVersions ? "old-copy" : "current";
}
