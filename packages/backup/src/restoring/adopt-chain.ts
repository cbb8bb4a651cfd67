/**
 * Turns a downloaded backup into a database that a node can use. The backup is a chain: a full copy of the database
 * (the base, in the file `imagePath`), followed by deltas. Each delta is applied to that file, and the hash of all rows
 * (the digest) is checked at each step.
 */
import { type Hlc, hlcFromMs } from "@patina/base";
import {
  attributeDamageTo,
  type FetchedDelta,
  type GenerationRecord,
  isDamage,
  type Manifest,
} from "@patina/checkpoint";
import { adoptImage } from "@patina/database";

/**
 * An operator's restore starts a new numbered "generation" of the cluster. If `newGeneration` is given, the
 * database joins it. Otherwise, as for a host that has merely lost its disk, it keeps the backup's generation.
 *
 * A `scrubbed` base had every row hashed when it was taken, so only a test restore (`isTest`) does that again.
 *
 * Throws `checkpoint-damaged`, naming the damaged checkpoint of the chain.
 */
export function applyAndVerifyChain(
  imagePath: string,
  chain: readonly Manifest[],
  deltas: readonly FetchedDelta[],
  newGeneration: GenerationRecord | undefined,
  isTest = false,
): void {
  const [base] = chain;
  if (base === undefined) return;
  try {
    adoptImage(imagePath, {
      cluster: base.cluster,
      digest: base.digest,
      isScrubbed: base.scrubbed === true && !isTest,
      deltas: deltas.map(({ path, manifest: { digest, schema } }) => ({ path, digest, schemaSql: schema.sql })),
      generation: newGeneration?.generation ?? base.generation,
      ...(newGeneration === undefined ? {} : { floor: BigInt(newGeneration.floor) }),
    });
  } catch (thrown) {
    // A damage error's `part` is a position in the chain: 0 for the base, 1 for the first delta, and so on.
    const part = isDamage(thrown) ? Number(thrown.details["part"] ?? 0) : 0;
    throw attributeDamageTo(chain[part]?.id ?? base.id, thrown);
  }
}

/**
 * Returns the timestamp above which a new generation's writes must lie: the checkpoint's latest timestamp, or the
 * present if that is later.
 */
export function timestampFloorOf({ hlc }: Manifest, nowMs: number): Hlc {
  const now = hlcFromMs(nowMs);
  return now > BigInt(hlc) ? now : BigInt(hlc);
}
