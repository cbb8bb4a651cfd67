/**
 * The record of a test restore (a drill): a member restored a checkpoint completely, and the result matched the
 * manifest. The record marks the base as verified, and its duration predicts that of a real restore.
 */
import { z } from "zod";
import { canonicalBytes } from "../manifest/canonical-json.ts";
import { checkpointOfKey, proofKey, proofPrefix } from "../manifest/keys.ts";
import { timeSchema, tryParseJsonText, readRecordText } from "../manifest/record-text.ts";
import type { ObjectStore } from "../object-store.ts";

/** How many of a base's newest proofs are tried in order to find an intact one. */
const TRIED_MAX = 3;

const count = z.number().int().nonnegative();

const proofSchema = z.object({
  fmt: z.literal(1),
  cluster: z.string(),
  /** The id of the base (full checkpoint) that the test restore verified. */
  base: z.string(),
  /** The checkpoint that was restored: the base, or a delta with everything that it depends on. */
  checkpoint: z.string(),
  /** By the store's clock. */
  atMs: timeSchema,
  /** The node that restored it. */
  by: z.string(),
  /** From the first request to the checked database. */
  tookMs: count,
  /** Fetched content, uncompressed. */
  bytes: count,
  /** Null for a delta, which has no row count. */
  rows: count.nullable(),
  /**
   * The number of restored rows that were compared with the live database. Only rows with the same version in both can
   * be compared.
   */
  sampled: count,
});

export type Proof = z.infer<typeof proofSchema>;

export async function recordProof(objects: ObjectStore, proof: Proof): Promise<void> {
  const { cluster, base, atMs, by } = proof;
  await objects.putIfAbsent(proofKey(cluster, base, { atMs, node: by }), canonicalBytes(proof));
}

/** Returns the newest intact proof of each verified base, by the base's id. `onlyBase` limits this to one base. */
export async function readProofs(
  objects: ObjectStore,
  cluster: string,
  onlyBase?: string,
): Promise<Map<string, Proof>> {
  const proofs = new Map<string, Proof>();
  for (const [base, keys] of await listProofs(objects, cluster, onlyBase)) {
    const schema = proofSchema.extend({ base: z.literal(base) });
    for (const key of keys.slice(-TRIED_MAX).reverse()) {
      const proof = schema.safeParse(tryParseJsonText((await readRecordText(objects, key)) ?? "")).data;
      if (proof === undefined) continue;
      proofs.set(base, proof);
      break;
    }
  }
  return proofs;
}

/** The keys of the proofs by their base, oldest first, whether they are intact or not. */
export async function listProofs(
  objects: ObjectStore,
  cluster: string,
  onlyBase?: string,
): Promise<Map<string, string[]>> {
  const listed = await objects.list(proofPrefix(cluster) + (onlyBase === undefined ? "" : `${onlyBase}/`));
  const keys = new Map<string, string[]>();
  for (const { key } of listed) {
    const base = checkpointOfKey(key);
    if (base !== undefined) keys.set(base, [...(keys.get(base) ?? []), key]);
  }
  return keys;
}
