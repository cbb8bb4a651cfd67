/**
 * Checks that all objects which are needed to restore a checkpoint are present and intact, including those of the
 * checkpoints that it builds on. A full check reads and hashes every object. A quick check reads only small or suspect
 * objects, and compares the others' sizes. The agents' regular checks and `patina checkpoint verify` use this file.
 */
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { readChain } from "../manifest/read-chain.ts";
import { findChunkSizeProblem, readChunk } from "../taking/chunk-object.ts";
import { damaged, type Finding, findingOf } from "../manifest/damage.ts";
import { damagedKey, damagedPrefix, manifestKey, unrestorableKey } from "../manifest/keys.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import { chunkKeyOf, type Manifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { ignoreProgress, type OnProgress } from "../progress.ts";

export interface VerifyOptions {
  /**
   * If true, every object is read and hashed. If false, sizes are compared, which finds missing and truncated objects.
   * Objects that a test restore has marked as damaged are read in both cases.
   */
  readonly data: boolean;
  /** Objects up to this size are read in any case. */
  readonly readsUpToBytes?: number;
  readonly concurrency?: number;
}

/**
 * The most damage markers that a quick check lists. If there are more, the next test restore finds that damage again.
 */
const MARKS_MAX = 1000;

export interface VerifyReport {
  /** The manifests to restore in order, ending with the requested one. Absent if one of them is damaged. */
  readonly chain?: readonly Manifest[];
  /** The number of checked objects, including the manifests. */
  readonly objects: number;
  /** The damaged or missing objects, sorted by key. The list is empty if the checkpoint can be restored. */
  readonly findings: readonly Finding[];
  /** Damaged or missing objects that have an intact copy, which a restore uses. A quick check may miss some. */
  readonly spared: readonly Finding[];
}

/**
 * Verifies the checkpoint `which`: an id, `latest`, or a time. Damage is reported in the result. Other errors, such as
 * an unknown checkpoint or an unreachable store, are thrown.
 */
export async function verifyCheckpoint(
  objects: ObjectStore,
  cluster: string,
  which: string,
  { data: isFullCheck, readsUpToBytes = 0, concurrency = DEFAULT_LIMITS.concurrency }: VerifyOptions,
  onProgress: OnProgress = ignoreProgress,
): Promise<VerifyReport> {
  const chain = await chainOrFinding(objects, cluster, which);
  if ("problem" in chain) return { objects: 1, findings: [chain], spared: [] };
  // Checkpoints in a chain can share chunks. The map ensures that each object is checked only once.
  const chunks = new Map(
    chain.flatMap(({ content }) => content.chunks.map((chunk) => [`${chunk.id}.${chunk.copy}`, chunk])),
  );
  const total = [...chunks.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  const findings: Finding[] = [];
  const spared: Finding[] = [];
  // A quick check cannot see damage inside an object, so it consults the markers that test restores have left.
  const listed = isFullCheck ? [] : await objects.list(damagedPrefix(cluster), { most: MARKS_MAX });
  const damageMarkers = new Set<string | undefined>(listed.map(({ key }) => key));
  for (const { id } of chain.filter((it) => damageMarkers.has(unrestorableKey(cluster, it.id))))
    findings.push(damaged(manifestKey(cluster, id), "a checkpoint that can be restored", "a failed test restore"));
  let done = 0;
  await forEachConcurrent(chunks.values(), concurrency, async (chunk) => {
    const isSuspect = damageMarkers.has(damagedKey(cluster, chunkKeyOf(objects, cluster, chunk)));
    const needsReading = isSuspect || chunk.stored <= readsUpToBytes;
    if (isFullCheck || needsReading) {
      const { plain: content, finding } = await readChunk(objects, cluster, chunk);
      // If there is content despite a finding, it came from an intact copy of the damaged object.
      const list = content === undefined ? findings : spared;
      if (finding !== undefined) list.push(finding);
    } else {
      const sizeProblem = await findChunkSizeProblem(objects, cluster, chunk);
      if (sizeProblem !== undefined) findings.push(sizeProblem);
    }
    done += chunk.bytes;
    onProgress({ phase: "verify", done, total });
  });
  for (const found of [findings, spared]) found.sort((a, b) => (a.object < b.object ? -1 : 1));
  return { chain, objects: chunks.size + chain.length, findings, spared };
}

/**
 * Marks a checkpoint whose objects are intact, but whose restored rows do not match its digest. Quick checks then
 * report it too.
 */
export async function markUnrestorable(objects: ObjectStore, cluster: string, id: string): Promise<void> {
  await objects.putIfAbsent(unrestorableKey(cluster, id), Buffer.from('{"fmt":1}'));
}

async function chainOrFinding(objects: ObjectStore, cluster: string, which: string): Promise<Manifest[] | Finding> {
  try {
    return await readChain(objects, cluster, which);
  } catch (error) {
    return findingOf(error, manifestKey(cluster, which));
  }
}
