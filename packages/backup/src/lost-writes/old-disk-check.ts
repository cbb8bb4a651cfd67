/**
 * Checks at startup whether the agent's database is an old copy, such as a disk restored from a snapshot. It is old if
 * a checkpoint contains later transactions of this very database.
 *
 * An old copy would reuse those transactions' version numbers. It would soon appear to have every checkpoint's writes,
 * and no restore could merge the two states. This file therefore flags the database, so that the agent can take a new
 * origin (the id under which it writes).
 */
import { Ranges } from "@patina/base";
import { type ObjectStore, readLostWrites, readNewestManifests } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import { answerWithin } from "../restoring/store-wait.js";
import { newestAnnouncedMs } from "../schedule/announced.js";

/**
 * If the store is slower than this, the database stays unconfirmed. At worst it then takes a new origin, which is
 * always safe.
 */
const ANSWER_WITHIN_MS = 1500;

type Database = Pick<ReplicatedDatabase, "cluster" | "origin" | "held" | "checkpoints" | "lineage">;

/**
 * Call this before the agent's first write. `whyUnread` is set if the store has just failed, and is then not asked
 * again. Never throws.
 */
export async function checkForOldDisk(database: Database, objects: ObjectStore, whyUnread?: string): Promise<void> {
  const lastOwnVersion = database.held.get(database.origin)?.head ?? 0;
  // A database that has never written anything is not checked.
  if (lastOwnVersion === 0) return;
  const asking =
    whyUnread === undefined ? hasLaterVersions(database, objects, lastOwnVersion) : Promise.resolve(undefined);
  // Undefined means that the store failed, was too slow, or could not settle the question.
  const hasLater = await answerWithin(asking, ANSWER_WITHIN_MS, objects).catch(() => undefined);
  if (hasLater !== false) database.lineage.storeDoubt = hasLater === true ? "old-copy" : "unconfirmed";
}

/**
 * Whether the backup has versions of this database's origin above `lastOwnVersion`. The result is undefined if the
 * store lacks even the checkpoints that the database knows of, as an empty mount point does.
 */
async function hasLaterVersions(
  database: Database,
  objects: ObjectStore,
  lastOwnVersion: number,
): Promise<boolean | undefined> {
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
  if (manifests.length === 0 && announcements.length > 0) return undefined;
  const ownVersions = Ranges.of(1, lastOwnVersion);
  return [...manifests, ...lostWrites].some(
    ({ holdings }) => !Ranges.parse(holdings[origin] ?? "").subtract(ownVersions).isEmpty,
  );
}
