/**
 * Lists a cluster's checkpoints without reading any object. Each checkpoint has a manifest (the object that describes
 * it), whose key contains an id such as `g000001-20261231T012603.902Z-base-46743af8051a2677`. The id gives the
 * generation (the numbered period between two restores), the time and the kind of checkpoint.
 */
import { AppError, TIME_FORMS } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import type { CatalogEntry } from "./branches.ts";
import { beforeManifests, manifestIdOf, manifestPrefix, partsOfId } from "./keys.ts";

/** The most checkpoints that an error message lists. */
const NAMED_MAX = 5;

/** The point at which a listing starts. The listing continues through all later generations. */
export interface Since {
  readonly generation: number;
  readonly takenAtMs?: number;
}

/**
 * Lists checkpoints oldest first: by generation, then by time. A busy region keeps about 30,000, so routine work should
 * pass `since` or `most`.
 */
export async function listCheckpoints(
  objects: ObjectStore,
  cluster: string,
  since?: Since,
  most?: number,
): Promise<CatalogEntry[]> {
  const found = await objects.list(manifestPrefix(cluster), {
    ...(since && { after: beforeManifests(cluster, since.generation, since.takenAtMs) }),
    ...(most !== undefined && { most }),
  });
  return found.flatMap(({ key, bytes }) => {
    const id = manifestIdOf(key);
    const parts = id === undefined ? undefined : partsOfId(id);
    return id === undefined || parts === undefined ? [] : [{ id, ...parts, manifestBytes: bytes }];
  });
}

/** Builds the error for a choice `which` that matches no checkpoint. It names the newest ones that do exist. */
export async function unknownCheckpointError(objects: ObjectStore, cluster: string, which: string): Promise<AppError> {
  const ids = (await listCheckpoints(objects, cluster)).map(({ id }) => id).reverse();
  const named = ids.slice(0, NAMED_MAX);
  const more = ids.length > named.length ? ` and ${ids.length - named.length} older` : "";
  const what = which === "latest" ? "any checkpoint" : `checkpoint ${which}`;
  const there = ids.length === 0 ? "there is none" : `there are ${named.join(", ")}${more}`;
  return new AppError("checkpoint-unknown", `${objects.url} does not hold ${what} of ${cluster}: ${there}`, {
    hint:
      ids.length === 0
        ? "Take one: `patina checkpoint create`."
        : `Name one of these, \`latest\`, or a time such as ${TIME_FORMS}.`,
    details: { checkpoints: named },
  });
}
