/**
 * Uploads the "opening", the database from which a cluster's agents start after an operator's restore. Usually it
 * differs only slightly from the restored checkpoint, its parent, so just a delta is uploaded. Otherwise it becomes a
 * base, which is a full checkpoint.
 */
import { factsOfCheckpoint } from "@patina/backup";
import { originNode } from "@patina/base";
import {
  type ObjectStore,
  type Manifest,
  INITIAL_CHECKPOINT_GENERATION,
  takeCheckpoint,
  manifestHoldings,
} from "@patina/checkpoint";
import { takeDelta, convertToImage } from "@patina/database";
import type { Opening } from "./opening.js";

export async function storeOpening(objects: ObjectStore, opening: Opening): Promise<Manifest> {
  const { origin, atMs } = opening;
  const { path, image, ...levelAndParent } = tryDelta(opening) ?? asBase(opening);
  const taker = { node: originNode(origin), origin, version: "restore" };
  // This special generation number means that the checkpoint has no effect until a generation's record names it.
  const facts = factsOfCheckpoint({ ...image, generation: INITIAL_CHECKPOINT_GENERATION }, taker, {
    ...levelAndParent,
    atMs,
  });
  return takeCheckpoint({ objects, cluster: image.cluster, path, facts });
}

/** Writes a delta file, and describes it. Returns undefined if the opening needs a base. */
function tryDelta({ database, branches, parent, isRestamped }: Opening) {
  // Merging branches or lowering timestamps can change rows without a new version, which a delta would miss.
  const mayHaveUnversionedChanges = branches.length !== 1 || isRestamped;
  if (parent === undefined || mayHaveUnversionedChanges) return undefined;
  const path = `${database}.delta`;
  const delta = takeDelta(database, manifestHoldings(parent), path);
  if (delta.kind !== "delta") return undefined;
  return { path, image: delta.facts, level: "d0" as const, parent }; // `d0` is the lowest level of deltas.
}

function asBase({ database }: Opening) {
  return { path: database, image: convertToImage(database), level: "base" as const };
}
