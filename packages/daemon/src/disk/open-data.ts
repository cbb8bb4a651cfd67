/**
 * Prepares the data directory of a starting agent, before its database is opened. It restores a checkpoint if
 * necessary, rejects a database that belongs to another fleet, and locks the directory.
 */
import { AppError } from "@patina/base";
import { DataDir, FallbackCopy } from "@patina/data-dir";
import {
  AgentStore,
  refuseForeignDatabase,
  removeLeftovers,
  removeCheckpointTempFiles,
  restoreIfNecessary,
} from "@patina/backup";
import type { Security } from "@patina/security";
import { generationIn, type ReplicatedDatabase } from "@patina/database";
import { type CleanupStack, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import type { DaemonConfig } from "../config/config.js";
import { askGeneration } from "../io/generation-question.js";

interface OpenedData {
  /** Tracks which object store holds the cluster's checkpoints. Undefined if none is configured. */
  readonly agentStore: AgentStore | undefined;
  /** The client of that store. */
  readonly objects: AgentStore["objects"] | undefined;
  /** The cluster's generation, a number that rises with each restore. */
  readonly generation: number;
  /** The result of checking whether a restore was needed. */
  readonly restoreCheck: Omit<Awaited<ReturnType<typeof restoreIfNecessary>>, "generation">;
  readonly dataDir: DataDir;
  /** A temporary copy of the database, to be opened in its place. Undefined unless the disk is unwritable. */
  readonly fallbackCopy: FallbackCopy | undefined;
}

export async function openData(
  { config, log, closing }: { readonly config: DaemonConfig; readonly log: Logger; readonly closing: CleanupStack },
  security: Security | undefined,
): Promise<OpenedData> {
  const credentials = security?.credentials;
  const { checkpoint } = config;
  const agentStore = checkpoint && (await AgentStore.open({ ...config, checkpoint }, log));
  closing.add(() => agentStore?.close());
  const objects = agentStore?.objects;

  // SQLite cannot open a database on an unwritable disk. In that case, copy it elsewhere, so that reads still work.
  const copyBeforeRestore = await FallbackCopy.ifNecessary(config.node_dir);
  closing.add(async () => copyBeforeRestore?.remove());

  const { store = "", keyFile } = agentStore?.location ?? {};
  // Restore from the store that the agent uses now, which may differ from the one in its configuration.
  const restoreConfig = { ...config, checkpoint: checkpoint && { ...checkpoint, store, key_file: keyFile } };
  const { generation, ...restoreCheck } = await restoreIfNecessary(restoreConfig, credentials, log, {
    databasePath: copyBeforeRestore?.databasePath,
    generationAtSeeds: async () => askGeneration(config.gossip.seeds, config.cluster.name, credentials),
  });

  // Use the copy unless a restore has just changed the generation. The disk then works again, and has newer data.
  const fallbackCopy =
    copyBeforeRestore !== undefined && generationIn(copyBeforeRestore.databasePath) === generation
      ? copyBeforeRestore
      : undefined;
  await refuseForeignDatabase(config, credentials, objects, fallbackCopy?.databasePath);

  // Lock the directory, and then remove what an earlier process has left behind.
  const dataDir = new DataDir(config.node_dir, systemNow().wallMs, credentials?.self.node, fallbackCopy?.databasePath);
  closing.add(() => dataDir.close());
  await Promise.all([removeLeftovers(dataDir.path), removeCheckpointTempFiles(dataDir.path)]).catch((err: unknown) =>
    log.warn({ err }, "cannot remove the files of an interrupted checkpoint"),
  );
  return { agentStore, objects, generation, restoreCheck, dataDir, fallbackCopy };
}

/**
 * Call this before the first write. It normally moves the write-ahead log into the database file. For a temporary copy
 * it disables writes instead, because the real database would later issue the same version numbers again.
 */
export function prepareForWrites(database: ReplicatedDatabase, fallbackCopy: FallbackCopy | undefined): void {
  if (fallbackCopy !== undefined) return database.disk.giveUp(new AppError("store-failed", fallbackCopy.reason));
  try {
    database.emptyLog();
  } catch (thrown) {
    // The agent can start although the database is busy or the disk is failing.
    const isTolerable = thrown instanceof AppError && (thrown.code === "store-busy" || database.disk.isOfDisk(thrown));
    if (!isTolerable) throw thrown;
  }
}
