/**
 * Looks for damage in the newest checkpoint without the cost of restoring it. There are two sources of evidence:
 *
 * - The checkpoint's objects. The check opens the store without this agent's cached key, as a new host would have to.
 * - A report from a starting agent. If its real restore has failed, that agent writes the reason to the store, and
 *   waits for a repair.
 */
import { isOutage, manifestKey, partsOfId, probeKey, readWaitingReason, verifyCheckpoint } from "@patina/checkpoint";
import type { AnnouncedCheckpoints } from "./announced.ts";
import type { UpkeepOptions } from "./upkeep-options.ts";

/**
 * The check reads objects up to this size, which includes most deltas. That costs no more than asking for their size.
 */
const READ_UP_TO_BYTES = 16 * 1024;

/** Describes the damage, or returns undefined if the checkpoint looks intact. `base` is the newest full checkpoint. */
export async function findDamage(
  options: UpkeepOptions,
  { newest = "", base }: AnnouncedCheckpoints,
  nowMs: number,
): Promise<string | undefined> {
  const { objects, cluster } = options;
  const damage = await checkObjects(options, newest).catch(async (thrown: unknown) => {
    if (isOutage(thrown)) throw thrown;
    // The store may have lost the object that holds its key. This agent still has the key, and puts that object back
    // whenever it writes anything, so write a dummy object and retry.
    await objects.putIfAbsent(probeKey(cluster.name, "upkeep"), Buffer.from('{"fmt":1}'));
    return checkObjects(options, newest);
  });
  const waiting = await readWaitingReason(objects, cluster.name, { generation: cluster.generation, nowMs });
  // A new full checkpoint may have repaired the damage, but the waiting agent repeats its report until it tries again.
  const isReportCurrent = waiting !== undefined && waiting.triedAtMs > (partsOfId(base ?? "")?.takenAtMs ?? 0);
  return damage ?? (isReportCurrent ? waiting.reason : undefined);
}

async function checkObjects({ openAfresh, cluster }: UpkeepOptions, id: string): Promise<string | undefined> {
  const objects = await openAfresh();
  if ((await objects.head(manifestKey(cluster.name, id))) === undefined) return `${id} is missing`;
  const quickCheck = { data: false, readsUpToBytes: READ_UP_TO_BYTES };
  const [firstFinding] = (await verifyCheckpoint(objects, cluster.name, id, quickCheck)).findings;
  return firstFinding && `${firstFinding.object} is ${firstFinding.problem}`;
}
