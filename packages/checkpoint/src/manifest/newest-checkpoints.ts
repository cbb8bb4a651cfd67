/**
 * Reads the manifests of a cluster's newest checkpoints (backups) with only a few requests, however many older ones
 * there are. Agents do this at startup and in their regular checks, to find out whether the object store has writes
 * that their own database lacks. Only one generation, the period between two restores, is searched.
 */
import { forEachConcurrent } from "../for-each-concurrent.ts";
import type { ObjectStore } from "../object-store.ts";
import { type CatalogEntry, tryReadManifest } from "./branches.ts";
import { listCheckpoints } from "./list-checkpoints.ts";
import { isFutureDated } from "./future-dated.ts";
import type { Manifest } from "./manifest.ts";

export interface NewestManifestsQuery {
  readonly cluster: { readonly name: string; readonly generation: number };
  /** The search covers the time from `sinceMs` to `nowMs`, both by the store's clock. */
  readonly sinceMs: number;
  readonly nowMs: number;
  /**
   * The ids of checkpoints to skip, because the caller knows their content. The very newest checkpoint is always read.
   */
  readonly known?: Pick<ReadonlySet<string>, "has">;
}

/** The most keys in one S3 listing. */
const PAGE = 1000;
/** A period whose checkpoints always fit in one page, even in a busy region that is partitioned in two. */
const PAGE_MS = 3_600_000;
/**
 * The most listings in one search, which is enough to find the last active hour among several years. At this limit, the
 * search returns the newest page found so far.
 */
const LISTS_MAX = 20;
/**
 * The most manifests to read, which covers ten minutes of a busy region. Older manifests add little, because a
 * checkpoint has all writes of the same agent's earlier checkpoints.
 */
const READ_MAX = 64;
/** The limit on the total size of those manifests, because a manifest grows with the number of members. */
const READ_BYTES_MAX = 8 * 2 ** 20;
const READS_AT_ONCE = 16;

/** Returns the manifests newest first. It skips those that are unreadable or dated in the future. */
export async function readNewestManifests(objects: ObjectStore, query: NewestManifestsQuery): Promise<Manifest[]> {
  const entries = selectForReading(await listNewest(objects, query), query);
  const manifestsById = new Map<string, Manifest | undefined>();
  await forEachConcurrent(entries, READS_AT_ONCE, async ({ id }) => {
    manifestsById.set(id, await tryReadManifest(objects, query.cluster.name, id));
  });
  return entries.flatMap(({ id }) => manifestsById.get(id) ?? []);
}

/**
 * Returns the last page of checkpoints, newest first. A store lists only forwards from a given time. An empty page
 * means that the listing started too late, and a full page means that it may have started too early. The function tries
 * these starting times until it gets a partly filled page:
 *
 * 1. An hour ago, which works unless the region has been down.
 * 2. `sinceMs`, which shows whether there is any checkpoint at all.
 * 3. The middle of the remaining range, repeatedly, as in a binary search.
 */
async function listNewest(
  objects: ObjectStore,
  { cluster, sinceMs, nowMs }: NewestManifestsQuery,
): Promise<CatalogEntry[]> {
  const { name, generation } = cluster;
  // The newest checkpoint always lies between these two bounds.
  let lowerBoundMs = sinceMs;
  let upperBoundMs = nowMs;
  let listFromMs = Math.max(sinceMs, nowMs - PAGE_MS);
  let newestPage: CatalogEntry[] = [];
  for (let lists = 0; lists < LISTS_MAX; lists++) {
    const listed = await listCheckpoints(objects, name, { generation, takenAtMs: listFromMs }, PAGE);
    const page = listed.filter((it) => it.generation === generation && !isFutureDated(it.takenAtMs, nowMs));
    const last = page.at(-1);
    if (last === undefined) {
      // The listing started too late.
      if (listFromMs === lowerBoundMs) break; // There is no earlier time to try.
      upperBoundMs = listFromMs;
    } else {
      newestPage = page;
      lowerBoundMs = last.takenAtMs;
      // A page that is not full ends with the newest checkpoint. After a full page, more may follow.
      if (page.length < PAGE) break;
    }
    // List from the lower bound if nothing has been found yet (step 2), or if the remaining range fits in one page.
    // Otherwise, list from the middle (step 3).
    const listsWholeRange = newestPage.length === 0 || upperBoundMs - lowerBoundMs <= PAGE_MS;
    listFromMs = listsWholeRange ? lowerBoundMs : (lowerBoundMs + upperBoundMs) / 2;
  }
  return newestPage.toReversed();
}

function selectForReading(newestFirst: readonly CatalogEntry[], { known }: NewestManifestsQuery): CatalogEntry[] {
  const selected: CatalogEntry[] = [];
  let selectedBytes = 0;
  for (const entry of newestFirst) {
    // An entry's size is added after this check, so that the newest manifest is read however large it is.
    if (selected.length >= READ_MAX || selectedBytes > READ_BYTES_MAX) break;
    const isNewest = selected.length === 0;
    if (!isNewest && known?.has(entry.id) === true) continue;
    selected.push(entry);
    selectedBytes += entry.manifestBytes;
  }
  return selected;
}
