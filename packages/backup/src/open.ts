/**
 * The two entry points through which a starting agent sets up its backup. `restoreIfNecessary` runs before the data
 * directory is opened, and restores it from a checkpoint if it is empty or was rolled back. `startCheckpoints` runs
 * afterwards, and starts the service that takes and tests checkpoints.
 */
import type { ObjectStore } from "@patina/checkpoint";
import { type DataDir, noteWait, type Wait } from "@patina/data-dir";
import type { Credentials } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { ownershipEvidenceOf } from "./claimant.ts";
import type { RunningAgent } from "./running-agent.ts";
import type { RecoveryConfig } from "./config.ts";
import type { StartOptions } from "./restoring/start-options.ts";
import { prepareOrWait } from "./restoring/wait-for-restorable.ts";
import { CheckpointService } from "./service.ts";
import type { CheckpointServiceOptions, StoreAtStart } from "./service-options.ts";
import { openStore } from "./store/open-store.ts";
import type { StoreLocation } from "./store/store-setting.ts";

/**
 * How long a starting agent that has data waits to learn from the store whether the cluster was restored. After this
 * time, the agent starts with its data, and keeps asking the store in the background.
 */
const STORE_TIMEOUT_MS = 3000;

/** The options for `openStore` with which an agent tolerates faults that would stop a command. */
const AGENT_TOLERANCE = {
  readsKeyLater: true, // Open the store even if its key file is unreadable.
  isForAgent: true, // Keep writing even if the store stops respecting If-None-Match.
} as const;

/**
 * Restores the data directory if necessary, and in that case may wait indefinitely for the store. Returns any
 * problems with the store, and the agent's generation, a number that rises each time an operator restores the cluster.
 */
export async function restoreIfNecessary(
  config: RecoveryConfig & { readonly gossip: { readonly seeds: readonly string[] } },
  credentials: Credentials | undefined,
  log: Logger,
  {
    location,
    ...startOptions
  }: Pick<StartOptions, "databasePath" | "generationAtSeeds" | "onAdopted"> & {
    readonly location: StoreLocation | undefined;
  },
): Promise<StoreAtStart & { generation: number }> {
  let damageAtStart: string | undefined; // Set if a checkpoint turns out to be damaged.
  let whyUnread: string | undefined; // Set if the agent starts without having been able to read the store.
  const waitNote = waitNoteFor(config.node_dir);
  waitNote.clear();
  const generation = await prepareOrWait({
    objects: location && (await openStore(location, AGENT_TOLERANCE)),
    cluster: config.cluster.name,
    claimant: ownershipEvidenceOf(credentials), // Keeps the agent from using another fleet's store.
    seeds: config.gossip.seeds,
    nodeDir: config.node_dir,
    ...startOptions,
    bootstrap: config.checkpoint?.bootstrap ?? true, // Whether an empty node starts from a checkpoint.
    wallMs: () => systemNow().wallMs,
    lookWithinMs: STORE_TIMEOUT_MS,
    onWaiting: waitNote.write,
    onProgress: waitNote.clear,
    onUnread: (reason) => (whyUnread = reason),
    say: (message, details) => log.warn(details, message),
    onDamaged: (reason) => {
      damageAtStart = reason;
      log.error({ reason }, "a checkpoint is damaged and cannot be used");
    },
  }).finally(waitNote.clear);
  return { generation, damageAtStart, whyUnread };
}

/** Returns functions that write and clear the local note which says why the agent cannot start yet. */
function waitNoteFor(nodeDir: string): { write: (wait: Wait) => void; clear: () => void } {
  let mayExist = true; // An earlier process may have left a note.
  return {
    write: (wait) => {
      noteWait(nodeDir, wait);
      mayExist = true;
    },
    clear: () => {
      if (mayExist) noteWait(nodeDir, undefined);
      mayExist = false;
    },
  };
}

/** Starts and returns the checkpoint service. Returns undefined if no object store is configured. */
export function startCheckpoints(
  parts: StoreAtStart &
    Pick<CheckpointServiceOptions, "assertCouldReopen" | "onRestore"> & {
      readonly config: RecoveryConfig;
      readonly objects: ObjectStore | undefined;
      /**
       * The current URL and key file of the store `objects`. They change when the fleet moves to another store, and
       * default to the configured values.
       */
      readonly location?: StoreLocation | undefined;
      /** Supplies the current certificates. It is undefined if the agent runs without TLS. */
      readonly watch: { readonly credentials: Credentials; follow(onRenewed: () => void): void } | undefined;
      readonly database: ReplicatedDatabase;
      readonly driver: RunningAgent;
      readonly dataDir: DataDir;
      readonly version: string;
      readonly log: Logger;
    },
): CheckpointService | undefined {
  const { config, objects, dataDir, watch, ...rest } = parts;
  if (objects === undefined || config.checkpoint === undefined) return undefined;
  const { schedule, retention, store, key_file: keyFile } = config.checkpoint;
  const location = parts.location ?? { store, keyFile };
  const { path: nodeDir, databasePath, identity } = dataDir;
  const { nodeId } = identity;
  const service = new CheckpointService({
    ...rest,
    objects,
    // Opens the same store again, as a new host would, with only a few retries for each request.
    openAfresh: async () => openStore(location, { patience: "short", ...AGENT_TOLERANCE }),
    claimant: () => ownershipEvidenceOf(watch?.credentials),
    location,
    retention: retention === "none" ? undefined : retention,
    schedule: schedule === "off" ? undefined : schedule,
    nodeDir,
    databasePath,
    nodeId,
  });
  // The certificates identify the fleet, so after each renewal, check again that the store belongs to this fleet.
  watch?.follow(() => service.ownership.checkInBackground());
  return service;
}
