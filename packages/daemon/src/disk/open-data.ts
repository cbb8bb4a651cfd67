/**
 * Prepares the data directory of a starting agent, before its database is opened. It restores a checkpoint if
 * necessary, rejects a database that belongs elsewhere, and locks the directory. SQLite cannot open a database on an
 * unwritable disk, so in that case the agent gets a temporary copy of the database (`standIn`), from which it can still
 * serve reads.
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

export async function openData(
  { config, log, closing }: { readonly config: DaemonConfig; readonly log: Logger; readonly closing: CleanupStack },
  security: Security | undefined,
) {
  const credentials = security?.credentials;
  const { checkpoint } = config;
  const agentStore = checkpoint && (await AgentStore.open({ ...config, checkpoint }, log));
  closing.add(() => agentStore?.close());
  const objects = agentStore?.objects;
  const copy = await FallbackCopy.ifNecessary(config.node_dir);
  closing.add(async () => copy?.remove());
  const { store = "", keyFile } = agentStore?.location ?? {};
  // Restore from the store that the agent uses now, which may differ from the one in its configuration.
  const effectiveConfig = { ...config, checkpoint: checkpoint && { ...checkpoint, store, key_file: keyFile } };
  const { generation, ...atStart } = await restoreIfNecessary(effectiveConfig, credentials, log, {
    databasePath: copy?.databasePath,
    generationAtSeeds: async () => askGeneration(config.gossip.seeds, config.cluster.name, credentials),
  });
  // If the generation has changed, a restore has just succeeded. The disk then works again, and the copy is outdated.
  const standIn = copy !== undefined && generationIn(copy.databasePath) === generation ? copy : undefined;
  await refuseForeignDatabase(config, credentials, objects, standIn?.databasePath);
  const dataDir = new DataDir(config.node_dir, systemNow().wallMs, credentials?.self.node, standIn?.databasePath);
  closing.add(() => dataDir.close());
  await Promise.all([removeLeftovers(dataDir.path), removeCheckpointTempFiles(dataDir.path)]).catch((err: unknown) =>
    log.warn({ err }, "cannot remove the files of an interrupted checkpoint"),
  );
  return { agentStore, objects, generation, atStart, dataDir, standIn };
}

/**
 * Call this before the first write. It normally moves the write-ahead log into the database file. For a temporary copy
 * it disables writes instead, because the real database would later issue the same version numbers again.
 */
export function prepareForWrites(database: ReplicatedDatabase, standIn: FallbackCopy | undefined): void {
  if (standIn !== undefined) return database.disk.giveUp(new AppError("store-failed", standIn.reason));
  try {
    database.emptyLog();
  } catch (thrown) {
    // The agent can start although the database is busy or the disk is failing.
    const isTolerable = thrown instanceof AppError && (thrown.code === "store-busy" || database.disk.isOfDisk(thrown));
    if (!isTolerable) throw thrown;
  }
}
