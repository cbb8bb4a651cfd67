/** Creates the components that watch for problems with an agent's backup, such as a wrong store or lost writes. */
import { systemNow } from "@patina/system";
import { LostWritesWatch } from "./lost-writes/lost-writes-watch.js";
import { GenerationWatch } from "./restoring/generation-watch.js";
import { SeparateStoreWatch } from "./separate-store.js";
import { ShutOutWatch } from "./shut-out-watch.js";
import type { BackupContext } from "./service-context.js";

/** Checks that this host has not been revoked. */
export function createShutOutWatch({ options, membership, onFleetRecordFailed }: BackupContext): ShutOutWatch {
  const isAlone = (): boolean => membership.others().length === 0;
  return new ShutOutWatch({ ...options, onFailed: onFleetRecordFailed, isAlone });
}

/** Checks that all members use the same object store. */
export function createSeparateStoreWatch({ membership, clock }: BackupContext): SeparateStoreWatch {
  return new SeparateStoreWatch({
    ...membership,
    others: () => membership.others().length,
    nowMs: () => clock.estimateMs(),
    monotonicMs: () => systemNow().monotonicMs,
  });
}

/** Checks that this agent has all writes that were backed up. */
export function createLostWritesWatch(context: BackupContext, mayUseStore: () => boolean): LostWritesWatch {
  const { options, membership, clock } = context;
  return new LostWritesWatch({
    ...options,
    ...membership,
    clock,
    takesTurns: options.schedule !== undefined, // Without a schedule, it checks the store only at startup.
    hasSynced: () => options.driver.agent.hasSynced,
    isEntitled: mayUseStore,
    onFailed: (err) => options.log.warn({ err }, "cannot compare this agent's data with the newest checkpoints"),
  });
}

/** An operator's restore starts a new generation of the cluster, which is fatal for an agent of the old one. */
export function createGenerationWatch({ options, membership, ownership }: BackupContext): GenerationWatch {
  const { database, log, onFatal } = options;
  return new GenerationWatch({
    ...options,
    cluster: database.cluster,
    others: () => membership.others().length,
    checkOwnership: async () => ownership.ask(),
    onSuperseded: onFatal,
    onFailed: (err) => log.warn({ err }, "cannot check the object store for a newer generation"),
  });
}
