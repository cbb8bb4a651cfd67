/** Reads a generation's newest manifests with a few requests, however many checkpoints came before them. */
import { forEachConcurrent } from "../for-each-concurrent.js";
import type { ObjectStore } from "../object-store.js";
import { type CatalogEntry, ifReadable } from "./branches.js";
import { listCheckpoints } from "./catalog.js";
import { isFutureDated } from "./future-dated.js";
import type { Manifest } from "./manifest.js";

export interface NewestWanted {
  readonly cluster: { readonly name: string; readonly generation: number };
  /** Both by the store's clock. */
  readonly sinceMs: number;
  readonly nowMs: number;
  /** The caller knows what these checkpoints hold. The very newest is read all the same. */
  readonly known?: Pick<ReadonlySet<string>, "has">;
}

/** One request of S3. Both sides of a partition in a busy region fill it in more than an hour. */
const PAGE = 1000;
const PAGE_MS = 3_600_000;
/** Enough to find the newest hour of several years. Beyond it, the newest page that was found counts. */
const LISTS_MAX = 20;
/** Ten minutes of a busy region. A checkpoint has all writes of its taker's earlier ones, so older manifests add little. */
const READ_MAX = 64;
/** Manifests grow with the number of members. */
const READ_BYTES_MAX = 8 * 2 ** 20;
const READS_AT_ONCE = 16;

/** Newest first, without unreadable manifests and those that are dated in the future. */
export async function readNewestManifests(objects: ObjectStore, wanted: NewestWanted): Promise<Manifest[]> {
  let bytes = 0;
  const entries = (await listNewest(objects, wanted))
    .filter(({ id }, at) => at === 0 || wanted.known?.has(id) !== true)
    .filter(({ manifestBytes }, at) => at < READ_MAX && (bytes += manifestBytes) - manifestBytes <= READ_BYTES_MAX);
  const read = new Map<string, Manifest | undefined>();
  await forEachConcurrent(entries, READS_AT_ONCE, async ({ id }) => {
    read.set(id, await ifReadable(objects, wanted.cluster.name, id));
  });
  return entries.flatMap(({ id }) => read.get(id) ?? []);
}

/**
 * A store lists keys only in rising order. The last hour usually has a checkpoint. If the region was down for longer, the search
 * halves the time in which the newest one must lie.
 */
async function listNewest(objects: ObjectStore, { cluster, sinceMs, nowMs }: NewestWanted): Promise<CatalogEntry[]> {
  const { name, generation } = cluster;
  let [earliestMs, latestMs, fromMs] = [sinceMs, nowMs, Math.max(sinceMs, nowMs - PAGE_MS)];
  let found: CatalogEntry[] = [];
  for (let lists = 0; lists < LISTS_MAX; lists++) {
    const listed = await listCheckpoints(objects, name, { generation, takenAtMs: fromMs }, PAGE);
    const page = listed.filter((it) => it.generation === generation && !isFutureDated(it.takenAtMs, nowMs));
    const last = page.at(-1);
    if (last === undefined && fromMs === earliestMs) break;
    if (last === undefined) latestMs = fromMs;
    else [found, earliestMs] = [page, last.takenAtMs];
    if (last !== undefined && page.length < PAGE) break;
    fromMs = found.length === 0 || latestMs - earliestMs <= PAGE_MS ? earliestMs : (earliestMs + latestMs) / 2;
  }
  return found.toReversed();
}
