/** Opens the next generation of a cluster. Every restore or rollback starts with this. */
import { messageOf } from "@patina/base";
import {
  type GenerationRecord,
  type Manifest,
  newestGeneration,
  type ObjectStore,
  openGeneration,
} from "@patina/checkpoint";
import { findRouter, type Fleet, GLOBAL_CLUSTER } from "@patina/fleet";
import { floorOf } from "../restoring/adopt-chain.js";

export interface NextGeneration {
  readonly cluster: string;
  /** The checkpoint that the generation starts from; undefined for an empty cluster. */
  readonly manifest: Manifest | undefined;
  /** Generations that are in use: those of running agents, and the one that the global tier knows. */
  readonly known: readonly number[];
  readonly reason: string;
}

/**
 * The generation in which the global tier knows a region; 0 for an unknown region. It refuses lower ones, and an object store that was
 * emptied no longer knows how high they were.
 */
export async function publishedGeneration(
  fleet: Fleet,
  cluster: string,
  say: (message: string) => void,
): Promise<number> {
  if (cluster === GLOBAL_CLUSTER || fleet.global.length === 0) return 0;
  try {
    const router = await findRouter(fleet);
    const { regions } = await router.request<{ regions: { region: string; generation: number }[] }>("/v1/regions");
    return regions.find(({ region }) => region === cluster)?.generation ?? 0;
  } catch (thrown) {
    say(`the global tier does not answer, so only the object store knows earlier generations: ${messageOf(thrown)}`);
    return 0;
  }
}

/** If several operators do this at once, one succeeds and the others get `checkpoint-conflict`. */
export async function openNextGeneration(objects: ObjectStore, next: NextGeneration): Promise<GenerationRecord> {
  const { cluster, manifest, known, reason } = next;
  const parent = Math.max(await newestGeneration(objects, cluster), manifest?.generation ?? 0, 1, ...known);
  const nowMs = Math.floor(await objects.now());
  return openGeneration(objects, cluster, {
    generation: parent + 1,
    parent,
    reason,
    manifestId: manifest?.id,
    floor: String(manifest === undefined ? 0n : floorOf(manifest, nowMs)),
    atMs: nowMs,
    by: `patina ${reason}`,
  });
}
