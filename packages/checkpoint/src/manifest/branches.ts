/**
 * Finds the most complete checkpoints. Dates cannot tell: an agent that is cut off, or that started empty, takes new checkpoints of
 * an old state. So the held versions are compared. A checkpoint that no other one includes is the tip of a branch.
 */
import { Ranges } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import type { ObjectStore } from "../object-store.js";
import { isUnreadable } from "../store-failure.js";
import { openedBy } from "./generation.js";
import { type IdParts, manifestKey } from "./keys.js";
import { readLostWrites } from "./lost-writes.js";
import { type Manifest, parseManifest } from "./manifest.js";

export interface CatalogEntry extends IdParts {
  readonly id: string;
  /** The size of the manifest, not of the image: listing reads no object. */
  readonly manifestBytes: number;
}

type Held = Pick<Manifest, "holdings">;

/** The newest manifests that are compared: three hours of a busy region, or three days of a quiet one. */
export const COMPARED_MAX = 1000;
/** Manifests grow with the number of members. */
const COMPARED_BYTES_MAX = 32 * 2 ** 20;
/** An agent that starts empty begins with a base. So the checkpoint before each of this many bases is compared, too. */
const BASES_MAX = 14;
const READS_AT_ONCE = 16;

/** Whether `whole` holds every version of `part`. */
export function includes(whole: Held, part: Held): boolean {
  return Object.entries(part.holdings).every(([origin, versions]) => {
    const held = whole.holdings[origin] ?? "";
    return held === versions || Ranges.parse(versions).subtract(Ranges.parse(held)).isEmpty;
  });
}

/** The states that no other one includes, the one with the most versions first. Of equal ones, the newest counts. */
export function tipsOf<State extends Held>(newestFirst: readonly State[]): State[] {
  let tips: State[] = [];
  for (const state of newestFirst) {
    if (!tips.some((tip) => includes(tip, state))) tips = [...tips.filter((tip) => !includes(state, tip)), state];
  }
  return tips.sort((a, b) => versionsIn(b) - versionsIn(a));
}

function versionsIn({ holdings }: Held): number {
  return Object.values(holdings).reduce((sum, versions) => sum + Ranges.parse(versions).size, 0);
}

/**
 * The ids of the tips in the generation of the first entry. If that entry cannot be read, it is the only one, so that the caller
 * meets and reports its damage. The checkpoint that opened the generation competes too, if `isUsable` accepts it: all others may be
 * those of an empty agent.
 */
export async function findTips(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
  isUsable: (id: string) => Promise<boolean> = async () => true,
): Promise<string[]> {
  const ids = (await comparedOf(objects, cluster, newestFirst)).map(({ id }) => id);
  const generation = newestFirst[0]?.generation ?? 0;
  const opening = generation > 1 ? await openedBy(objects, cluster, generation) : undefined;
  if (opening !== undefined && (await isUsable(opening))) ids.push(opening);
  if (ids.length <= 1) return ids;
  const read = new Map<string, Manifest | undefined>();
  await forEachConcurrent(ids, READS_AT_ONCE, async (id) => void read.set(id, await ifReadable(objects, cluster, id)));
  const manifests = ids.flatMap((id) => read.get(id) ?? []);
  return manifests[0]?.id === ids[0] ? tipsOf(manifests).map(({ id }) => id) : ids.slice(0, 1);
}

async function comparedOf(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
): Promise<CatalogEntry[]> {
  const own = newestFirst.filter(({ generation }) => generation === newestFirst[0]?.generation);
  const beforeBases = new Set(own.filter((_, at) => own[at - 1]?.level === "base").slice(0, BASES_MAX));
  // The members of a busy region take a thousand checkpoints before an operator acts on their finding.
  const notes = own[0] === undefined ? [] : await readLostWrites(objects, cluster, own[0].generation);
  const noted = new Set(notes.flatMap(({ id, cause }) => (cause === "ahead" ? id : [])));
  let bytes = 0;
  return own.filter((entry, at) => {
    const isRecent = at < COMPARED_MAX && bytes <= COMPARED_BYTES_MAX;
    bytes += entry.manifestBytes;
    return isRecent || beforeBases.has(entry) || noted.has(entry.id);
  });
}

/** Undefined for a manifest that is gone, damaged, forged or archived. Throws other errors of the store. */
export async function ifReadable(objects: ObjectStore, cluster: string, id: string): Promise<Manifest | undefined> {
  try {
    const bytes = await objects.get(manifestKey(cluster, id));
    return bytes && parseManifest(cluster, id, bytes);
  } catch (thrown) {
    if (isUnreadable(thrown)) return undefined;
    throw thrown;
  }
}
