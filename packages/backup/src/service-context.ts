/** Creates what all backup components of an agent share: the object store, its clock, and the backup's status. */
import { guardWrites } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { systemNow } from "@patina/system";
import { readNewestStored } from "./backlog.ts";
import type { UpkeepOptions } from "./schedule/upkeep-options.ts";
import type { CheckpointServiceOptions } from "./service-options.ts";
import { CheckpointStatus } from "./status.ts";
import { StoreClock } from "./store-clock.ts";
import { StoreOwnership } from "./store-ownership.ts";

export interface BackupContext {
  /** The agent's options. Every write to their store (`objects`) first checks `ownership`. */
  readonly options: CheckpointServiceOptions;
  /** The store, the cluster's live members, and the checkpoints that they have announced (`notes`). */
  readonly membership: Pick<UpkeepOptions, "objects" | "cluster" | "self" | "others" | "notes">;
  /** Checks that the store belongs to this fleet. */
  readonly ownership: StoreOwnership;
  readonly clock: StoreClock;
  readonly status: CheckpointStatus;
  /** Logs a failure to read or write the store's records of the fleet's CAs and revoked hosts. */
  readonly onFleetRecordFailed: (err: unknown) => void;
}

const FAILURE_MESSAGES = {
  take: "cannot take a new full checkpoint in place of a damaged one",
  drill: "cannot verify the newest checkpoint by a test restore",
  prune: "cannot prune checkpoints",
  check: "cannot check that the newest checkpoint can be restored",
} as const;

export function createContext(options: CheckpointServiceOptions, livePeers: () => string[]): BackupContext {
  const { database, nodeId, log } = options;
  const onFleetRecordFailed = (err: unknown): void =>
    log.debug({ err }, "cannot read or write the fleet's records in the checkpoint store");
  const ownership = new StoreOwnership({ ...options, cluster: database.cluster.name, onFailed: onFleetRecordFailed });
  const objects = guardWrites(options.objects, async () => ownership.assertMayWrite());
  const notes = (): readonly CheckpointNote[] => database.checkpoints.list();
  const membership = { objects, cluster: database.cluster, self: nodeId, others: livePeers, notes };
  const clock = new StoreClock(objects, () => systemNow().wallMs);
  const status = new CheckpointStatus({
    database,
    clock,
    readNewest: async (announced) => readNewestStored(objects, database.cluster, announced, clock.estimateMs()),
    onUnread: (err) => log.warn({ err }, "cannot read the newest checkpoint: its age is unknown"),
  });
  return {
    options: { ...options, objects },
    membership,
    ownership,
    clock,
    status,
    onFleetRecordFailed,
  };
}

/** Records a failure of background work in the backup's status, and logs it. */
export function reportFailure(context: BackupContext, work: keyof typeof FAILURE_MESSAGES, err: unknown): void {
  context.status.onFailed(work, err);
  context.options.log.error({ err }, FAILURE_MESSAGES[work]);
}
