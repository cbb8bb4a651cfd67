/**
 * Looks for damage in the newest checkpoint without restoring it. It opens the object store as a new host would, and
 * checks the checkpoint's objects. It also reads the report that a starting agent leaves in the store while it is
 * waiting because its real restore has failed.
 */
import { isOutage, manifestKey, partsOfId, probeKey, readWaiting, verifyCheckpoint } from "@patina/checkpoint";
import type { AnnouncedCheckpoints } from "./announced.js";
import type { UpkeepOptions } from "./upkeep-options.js";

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
    // The store may have lost its key record. Any write makes this agent put the record back, so write and retry.
    await objects.putIfAbsent(probeKey(cluster.name, "upkeep"), Buffer.from('{"fmt":1}'));
    return checkObjects(options, newest);
  });
  const waiting = await readWaiting(objects, cluster.name, { generation: cluster.generation, nowMs });
  // Ignore a report from before the newest base. A waiting agent keeps repeating it until its next restore attempt.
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
