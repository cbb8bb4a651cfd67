/**
 * Detects that a cluster's newest bases (full checkpoints) have disappeared from the object store. `ChainSearch` counts
 * them as damaged, because a restore would otherwise present an older checkpoint as the newest.
 *
 * The evidence is a proof: the record that a successful test restore leaves in a folder named after the base. If there
 * is a proof for Tuesday's base, but the newest listed checkpoint is from Monday, then Tuesday's base has vanished.
 */
import { type AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import type { CatalogEntry } from "./branches.ts";
import { damageError, missing } from "./damage.ts";
import { checkpointOfKey, manifestKey, partsOfId, proofPrefix } from "./keys.ts";
import { readRecordText, UNREADABLE_TEXT } from "./record-text.ts";

/** How many of the newest proofs are examined. */
const PROOFS_MAX = 3;

/** Yields the vanished bases of one generation (period between two restores) that are newer than all listed ones. */
export async function* vanishedBases(
  objects: ObjectStore,
  cluster: string,
  generation: number,
  listedNewestFirst: readonly CatalogEntry[],
): AsyncGenerator<{ readonly id: string; readonly error: AppError }> {
  // Ids sort by generation and then by time. For example, those of generation 3 start with `g000003`.
  const startOfGeneration = `g${String(generation).padStart(6, "0")}`;
  const after = listedNewestFirst.find((it) => it.generation === generation)?.id ?? startOfGeneration;
  const prefix = proofPrefix(cluster);
  const proofs = await objects.list(prefix, { after: prefix + after });
  for (const proof of proofs.slice(-PROOFS_MAX).reverse()) {
    const id = checkpointOfKey(proof.key);
    if (id === undefined || id <= after) continue;
    if (partsOfId(id)?.generation !== generation) continue;
    const key = manifestKey(cluster, id);
    if ((await objects.head(key)) !== undefined) continue;
    // Ignore a proof that cannot be authenticated with the store's key, because it may be forged.
    const proofText = await readRecordText(objects, proof.key);
    if (proofText === undefined || proofText === UNREADABLE_TEXT) continue;
    yield { id, error: damageError(missing(key, "the manifest of a base that a test restore has verified")) };
  }
}
