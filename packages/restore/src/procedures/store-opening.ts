/**
 * An operator's restore downloads a backup (checkpoint), and adjusts it, for example to keep today's tokens. The result
 * is the initial database, from which all agents will start. This file uploads it as a new checkpoint.
 *
 * If possible, only the changes from the downloaded checkpoint (`parent`) are uploaded, as a "delta". Otherwise, the
 * whole database is uploaded, as a "base".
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
import type { InitialDatabase } from "./opening.ts";

export async function uploadInitialDatabase(objects: ObjectStore, initial: InitialDatabase): Promise<Manifest> {
  const { origin, atMs } = initial;
  const { path, image, ...levelAndParent } = tryDelta(initial) ?? asBase(initial);
  // A checkpoint names the agent that took it. Here that is the restore, under the id (`origin`) of its own writes.
  const taker = { node: originNode(origin), origin, version: "restore" };
  // With this special generation number, the checkpoint has no effect until the restore is committed.
  const facts = factsOfCheckpoint({ ...image, generation: INITIAL_CHECKPOINT_GENERATION }, taker, {
    ...levelAndParent,
    atMs,
  });
  return takeCheckpoint({ objects, cluster: image.cluster, path, facts });
}

/** Returns the checkpoint on which a delta can build, or undefined if a base is needed. */
export function deltaParentOf({ branches, parent, isRestamped }: InitialDatabase): Manifest | undefined {
  // A delta has only the transactions that the parent lacks. Rows can also change outside any such transaction, if the
  // restore has merged several chains of checkpoints (`branches`), or lowered future timestamps (`isRestamped`).
  const mayHaveUnversionedChanges = branches.length !== 1 || isRestamped;
  return mayHaveUnversionedChanges ? undefined : parent;
}

/** Writes a delta file, and describes it. Returns undefined if a base is needed. */
function tryDelta(initial: InitialDatabase) {
  const { database } = initial;
  const parent = deltaParentOf(initial);
  if (parent === undefined) return undefined;
  const path = `${database}.delta`;
  const delta = takeDelta(database, manifestHoldings(parent), path);
  if (delta.kind !== "delta") return undefined;
  return { path, image: delta.facts, level: "d0" as const, parent }; // `d0` is the lowest level of deltas.
}

function asBase({ database }: InitialDatabase) {
  return { path: database, image: convertToImage(database), level: "base" as const };
}
