/**
 * Turns the downloaded files of a checkpoint into a database that a node can use. It applies the deltas to the base
 * image, and checks the digest at each step. The database either stays in the checkpoint's generation, or starts the
 * new generation that an operator's restore has opened.
 */
import { type Hlc, hlcFromMs } from "@patina/base";
import { damageIn, type FetchedDelta, type GenerationRecord, isDamage, type Manifest } from "@patina/checkpoint";
import { adoptImage } from "@patina/database";

/**
 * `opened` is the record of the generation to start. Without it, the database stays in the checkpoint's generation.
 * With `isTest`, every row is hashed, even if that was already done when the base was taken.
 *
 * Throws `checkpoint-damaged`, naming the damaged checkpoint of the chain.
 */
export function adoptChain(
  imagePath: string,
  chain: readonly Manifest[],
  deltas: readonly FetchedDelta[],
  opened: GenerationRecord | undefined,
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
      generation: opened?.generation ?? base.generation,
      ...(opened === undefined ? {} : { floor: BigInt(opened.floor) }),
    });
  } catch (thrown) {
    // A damage error's `part` is a position in the chain: 0 for the base, 1 for the first delta, and so on.
    const part = isDamage(thrown) ? Number(thrown.details["part"] ?? 0) : 0;
    throw damageIn(chain[part]?.id ?? base.id, thrown);
  }
}

/**
 * Returns the timestamp above which a new generation's writes must lie: the checkpoint's latest timestamp, or the
 * present if that is later.
 */
export function floorOf({ hlc }: Manifest, nowMs: number): Hlc {
  const now = hlcFromMs(nowMs);
  return now > BigInt(hlc) ? now : BigInt(hlc);
}
