/**
 * Turns a fetched checkpoint into a node's database: the beginning of a new generation, or a copy within the checkpoint's own.
 */
import { type Hlc, hlcFromMs } from "@patina/base";
import { damageIn, type FetchedDelta, type GenerationRecord, isDamage, type Manifest } from "@patina/checkpoint";
import { adoptImage } from "@patina/database";

/**
 * Without `opened` the copy joins the generation of the checkpoint. Throws `checkpoint-damaged`, which names the damaged part of the
 * chain. A test hashes every row, even if the taker of the base has done so.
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
    const part = isDamage(thrown) ? Number(thrown.details["part"] ?? 0) : 0;
    throw damageIn(chain[part]?.id ?? base.id, thrown);
  }
}

/** Higher than every stamp of the checkpoint, and than everything stamped until now by correct clocks. */
export function floorOf({ hlc }: Manifest, nowMs: number): Hlc {
  const now = hlcFromMs(nowMs);
  return now > BigInt(hlc) ? now : BigInt(hlc);
}
