/**
 * Creates the four background checks that compare an agent with the object store that holds its backups. Each check
 * takes what it needs, such as the store's client and the database, from the agent's shared context.
 */
import { systemNow } from "@patina/system";
import { LostWritesWatch } from "./lost-writes/lost-writes-watch.js";
import { GenerationWatch } from "./restoring/generation-watch.js";
import { SeparateStoreWatch } from "./separate-store.js";
import { ShutOutWatch } from "./shut-out-watch.js";
import type { BackupContext } from "./service-context.js";

/**
 * Looks in the store for a notice that this host was revoked, since its peers would merely reject its connections.
 * It looks more often while the agent is alone, meaning that no other member responds.
 */
export function createShutOutWatch({ options, membership, onFleetRecordFailed }: BackupContext): ShutOutWatch {
  const isAlone = (): boolean => membership.others().length === 0;
  return new ShutOutWatch({ ...options, onFailed: onFleetRecordFailed, isAlone });
}

/** Checks that all members use the same store, by looking in this agent's store for a checkpoint that they announce. */
export function createSeparateStoreWatch({ membership, clock }: BackupContext): SeparateStoreWatch {
  return new SeparateStoreWatch({
    ...membership, // The store, the cluster's name, and the announced checkpoints.
    others: () => membership.others().length,
    nowMs: () => clock.estimateMs(), // The time by the store's clock.
    monotonicMs: () => systemNow().monotonicMs,
  });
}

/** Warns if the backup has writes that this agent lacks, for example because its disk came from an old snapshot. */
export function createLostWritesWatch(context: BackupContext, mayUseStore: () => boolean): LostWritesWatch {
  const { options, membership, clock } = context;
  return new LostWritesWatch({
    ...options,
    ...membership,
    clock,
    // Every agent checks at startup. Those with a checkpoint schedule then take turns at repeating the check.
    takesTurns: options.schedule !== undefined,
    hasSynced: () => options.driver.agent.hasSynced, // Until then, its peers may still supply the missing writes.
    isEntitled: mayUseStore, // False if this host was revoked, or the store belongs to another fleet.
    onFailed: (err) => options.log.warn({ err }, "cannot compare this agent's data with the newest checkpoints"),
  });
}

/** Makes the agent exit once an operator has restored the cluster. Its next start loads that new data (generation). */
export function createGenerationWatch({ options, membership, ownership }: BackupContext): GenerationWatch {
  const { database, log, onFatal } = options;
  return new GenerationWatch({
    ...options,
    cluster: database.cluster,
    others: () => membership.others().length,
    checkOwnership: async () => ownership.ask(), // Asks the store whether it belongs to this fleet.
    onSuperseded: onFatal,
    onFailed: (err) => log.warn({ err }, "cannot check the object store for a newer generation"),
  });
}
