/**
 * Prepares a starting agent's data. `openData` runs before the database is opened: it restores a checkpoint (a backup)
 * if necessary, rejects a database from another deployment, and locks the data directory. `prepareForWrites` runs once
 * the database is open.
 *
 * SQLite cannot open a database on an unwritable disk. The agent then opens a _fallback copy_ in another place, so that
 * it can at least serve reads.
 */
import { AppError } from "@patina/base";
import { DataDir, FallbackCopy } from "@patina/data-dir";
import {
  AgentStore,
  refuseForeignDatabase,
  removeLeftovers,
  removeCheckpointTempFiles,
  type Restored,
  restoreIfNecessary,
} from "@patina/backup";
import { discardStages } from "@patina/checkpoint";
import type { Security } from "@patina/security";
import { generationIn, type ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";
import type { DaemonParts } from "../daemon-parts.ts";
import { askGeneration } from "../io/generation-question.ts";
import { tlsBeforeStart } from "../security/transport.ts";

interface OpenedData {
  /** Tracks which object store holds the cluster's checkpoints. Undefined if none is configured. */
  readonly agentStore: AgentStore | undefined;
  /** The client of that store. */
  readonly objects: AgentStore["objects"] | undefined;
  /** The cluster's generation, a number that rises with each restore. */
  readonly generation: number;
  /** The result of checking whether a restore was needed. */
  readonly restoreCheck: Omit<Awaited<ReturnType<typeof restoreIfNecessary>>, "generation">;
  /** Set if the data has just been restored. */
  readonly restored: Restored | undefined;
  readonly dataDir: DataDir;
  /** A temporary copy of the database, to be opened in its place. Undefined unless the disk is unwritable. */
  readonly fallbackCopy: FallbackCopy | undefined;
}

export async function openData(
  { config, log, closing, link }: Pick<DaemonParts, "config" | "log" | "closing" | "link">,
  security: Security | undefined,
): Promise<OpenedData> {
  const credentials = security?.credentials;
  const { checkpoint } = config;
  const agentStore = checkpoint && (await AgentStore.open({ ...config, checkpoint }, log));
  closing.add(() => agentStore?.close());
  const objects = agentStore?.objects;

  // Any fallback copy is made first, because deciding on a restore already requires reading the database.
  const copyBeforeRestore = await FallbackCopy.ifNecessary(config.node_dir);
  closing.add(async () => copyBeforeRestore?.remove());

  const reopening = link?.reopening;
  let restored = reopening?.restored;
  const { generation, ...restoreCheck } = reopening
    ? { generation: reopening.generation, damageAtStart: undefined, whyUnread: undefined }
    : await restoreIfNecessary(config, credentials, log, {
        location: agentStore?.location, // The store may have moved since the configuration was written.
        databasePath: copyBeforeRestore?.databasePath,
        generationAtSeeds: async () =>
          askGeneration(config.gossip.seeds, config.cluster.name, tlsBeforeStart(config, security)),
        onAdopted: (adopted, current) => {
          restored = adopted.restored;
          link?.onAdopted(adopted, current);
        },
      });

  // If the copy's generation differs, a restore has just written a new database to the disk. The disk therefore works
  // again, and the copy is outdated, so the copy is not used.
  const fallbackCopy =
    copyBeforeRestore !== undefined && generationIn(copyBeforeRestore.databasePath) === generation
      ? copyBeforeRestore
      : undefined;
  if (reopening?.predecessor === undefined)
    await refuseForeignDatabase(config, credentials, objects, fallbackCopy?.databasePath);

  // `DataDir` locks the directory. With the lock held, remove the files that an earlier process has left behind.
  const dataDir = new DataDir(config.node_dir, systemNow().wallMs, credentials?.self.node, fallbackCopy?.databasePath);
  closing.add(() => dataDir.close());
  const removals = [removeLeftovers, removeCheckpointTempFiles, discardStages].map(async (it) => it(dataDir.path));
  await Promise.all(removals).catch((err: unknown) =>
    log.warn({ err }, "cannot remove the files of an interrupted checkpoint or restore"),
  );
  return { agentStore, objects, generation, restoreCheck, restored, dataDir, fallbackCopy };
}

/**
 * Moves the write-ahead log into the database file. Call it before the first write.
 *
 * If the agent runs on a fallback copy, this disables writes instead. Suppose that the copy issued transaction 8. The
 * real database would still end at 7, and would later issue a different transaction 8.
 */
export function prepareForWrites(database: ReplicatedDatabase, fallbackCopy: FallbackCopy | undefined): void {
  if (fallbackCopy !== undefined)
    return database.disk.refuseWritesUntilReopen(new AppError("store-failed", fallbackCopy.reason));
  try {
    database.truncateWal();
  } catch (thrown) {
    // The agent can start although the database is busy or the disk is failing.
    const isTolerable =
      thrown instanceof AppError && (thrown.code === "store-busy" || database.disk.isCausedByDiskFailure(thrown));
    if (!isTolerable) throw thrown;
  }
}
