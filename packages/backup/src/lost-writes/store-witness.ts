/**
 * Asks the store whether a database is the latest of its node. A disk from a snapshot would otherwise issue the lost version numbers
 * again. It would soon seem to hold every checkpoint's writes, and no restore could merge the two states.
 */
import { Ranges } from "@patina/base";
import { type ObjectStore, readLostWrites, readNewestManifests } from "@patina/checkpoint";
import type { SqliteStore } from "@patina/database";
import { answerWithin } from "../restoring/store-wait.js";
import { newestNotedMs } from "../schedule/noted.js";

/** A later answer costs a new database id, which is always safe. */
const ANSWER_WITHIN_MS = 1500;

type Database = Pick<SqliteStore, "cluster" | "origin" | "held" | "checkpoints" | "lineage">;

/** Call it before the first write. `whyUnread` is set if the store has just failed to answer. Never throws. */
export async function confirmByStore(store: Database, objects: ObjectStore, whyUnread?: string): Promise<void> {
  const issued = store.held.get(store.origin)?.head ?? 0;
  if (issued === 0) return;
  const asking = whyUnread === undefined ? hasLaterVersions(store, objects, issued) : Promise.resolve(undefined);
  const hasLater = await answerWithin(asking, ANSWER_WITHIN_MS, objects).catch(() => undefined);
  if (hasLater !== false) store.lineage.storeDoubt = hasLater === true ? "old-copy" : "unconfirmed";
}

/** Undefined if the store lacks even the checkpoint that this database knows, as an empty mount point does. */
async function hasLaterVersions(store: Database, objects: ObjectStore, issued: number): Promise<boolean | undefined> {
  const { cluster, origin } = store;
  const notes = store.checkpoints.list();
  const readNewest = async (nowMs: number) =>
    readNewestManifests(objects, { cluster, nowMs, sinceMs: newestNotedMs(notes, cluster.generation, nowMs) });
  const states = await Promise.all([
    objects.now().then(readNewest),
    readLostWrites(objects, cluster.name, cluster.generation),
  ]);
  if (states[0].length === 0 && notes.length > 0) return undefined;
  const own = Ranges.of(1, issued);
  return states.flat().some(({ holdings }) => !Ranges.parse(holdings[origin] ?? "").subtract(own).isEmpty);
}
