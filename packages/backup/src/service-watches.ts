/**
 * Creates four watches, which are background checks that compare an agent with the object store that holds its backups.
 * The watches take their inputs from two parts of the shared context:
 *
 * - `options` has the agent's settings, its database and the store's client.
 * - `membership` has the store's client too, the other live members, and the checkpoints that members have announced.
 */
import { systemNow } from "@patina/system";
import { LostWritesWatch } from "./lost-writes/lost-writes-watch.ts";
import { GenerationWatch } from "./restoring/generation-watch.ts";
import { SeparateStoreWatch } from "./separate-store.ts";
import { ShutOutWatch } from "./shut-out-watch.ts";
import type { BackupContext } from "./service-context.ts";

/**
 * Creates the watch that looks in the store for a notice that this host was revoked. The other members would not tell a
 * revoked host, but merely reject its connections. The watch therefore looks more often while no member responds.
 */
export function createShutOutWatch({ options, membership, onFleetRecordFailed }: BackupContext): ShutOutWatch {
  const isAlone = (): boolean => membership.others().length === 0;
  return new ShutOutWatch({ ...options, onFailed: onFleetRecordFailed, isAlone });
}

/**
 * Creates the watch that checks whether all members use the same store. If they do, a checkpoint that another member
 * has announced must exist in this agent's store.
 */
export function createSeparateStoreWatch({ membership, clock }: BackupContext): SeparateStoreWatch {
  return new SeparateStoreWatch({
    ...membership,
    others: () => membership.others().length,
    nowMs: () => clock.estimateMs(), // The time by the store's clock.
    monotonicMs: () => systemNow().monotonicMs,
  });
}

/**
 * Creates the watch that warns if the backup has writes that this agent lacks, for example because the agent's disk
 * came from an old snapshot.
 */
export function createLostWritesWatch(context: BackupContext, mayUseStore: () => boolean): LostWritesWatch {
  const { options, membership, clock } = context;
  return new LostWritesWatch({
    ...options,
    ...membership,
    clock,
    // Every agent checks at startup. The agents with a checkpoint schedule then take turns at repeating the check.
    takesTurns: options.schedule !== undefined,
    replica: options.driver.replica,
    mayUseStore, // False if this host was revoked, or the store belongs to another fleet.
    onFailed: (err) => options.log.warn({ err }, "cannot compare this agent's data with the newest checkpoints"),
  });
}

/** Creates the watch that notices when an operator has restored the cluster, and so has begun a new generation. */
export function createGenerationWatch({ options, membership, ownership }: BackupContext): GenerationWatch {
  return new GenerationWatch({
    ...options,
    cluster: options.database.cluster,
    others: () => membership.others().length,
    checkOwnership: async () => ownership.checkAndRecordCas(), // Asks the store whether it belongs to this fleet.
    onFailed: (err) => options.log.warn({ err }, "cannot check the object store for a newer generation"),
  });
}
