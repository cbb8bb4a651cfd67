/**
 * Creates the components of a starting agent, for `Daemon.start`. Regional agents and routers use the same order:
 *
 * 1. Load the certificates, and check the clock against other members.
 * 2. Open the data directory and the database, after restoring a checkpoint (a backup) if necessary.
 * 3. Start the _driver_, which replicates the database with the other members.
 * 4. Start what needs the driver: metrics, checkpoints and access control.
 * 5. Register the _findings_, the problems that `patina status` shows.
 *
 * Each component registers its cleanup with `closing`, which runs in reverse order when the agent stops or the start
 * fails.
 */
import type { DataDir } from "@patina/data-dir";
import type { LiveQueriesHost } from "@patina/queries";
import {
  aliveIn,
  Checkpoints,
  checkForOldDisk,
  salvageRowsOfKeyRepair,
  keepFleetIdentityRecorded,
  startCheckpoints,
} from "@patina/backup";
import type { CleanupStack } from "@patina/system";
import { createLogger, logEvent, type Logger } from "@patina/telemetry";
import { Listeners } from "./listeners/listeners.ts";
import { Access } from "./access/access.ts";
import type { AgentDriver } from "./agent-driver.ts";
import { openData, prepareForWrites } from "./disk/open-data.ts";
import { BlackBox } from "./membership/black-box.ts";
import { Maintenance } from "./maintenance/maintenance.ts";
import { Integrity } from "./maintenance/integrity.ts";
import { prepareRestartAboveBoot } from "./replaced-errors.ts";
import { catchingUpOf } from "./readiness/catch-up-wait.ts";
import { SchemaFiles } from "./schema/schema-files.ts";
import { SchemaWatch } from "./schema/schema-watch.ts";
import { assertCouldReopen } from "./switch/reopening-check.ts";
import { watchFindings } from "./findings/agent-findings.ts";
import { loadTransportSecurity, watchSecurity } from "./security/transport.ts";
import type { DaemonOptions, DaemonParts, Tier } from "./daemon-parts.ts";
import { openEvents, openMetrics, watchComponents, watchDisk } from "./monitoring.ts";
import { openLiveQueries, openReaders, openUserWrites } from "./sql-processes.ts";
import { openDatabase, openTime, startDriver } from "./start-replication.ts";

export async function assemble(options: DaemonOptions, closing: CleanupStack): Promise<DaemonParts> {
  const { config, tier, version, onFatal, link } = options;
  const log = createLogger(config.log.level, `${tier.role}/${config.cluster.name}`);
  const security = await loadTransportSecurity(config, tier.role); // Undefined if the cluster uses plaintext.
  const time = await openTime(options, security, closing);

  const data = await openData({ config, log, closing, link }, security);
  const { agentStore, objects, restoreCheck, dataDir } = data; // The first two need an object store for checkpoints.
  const { database, schemaFiles, blackBox } = await openWritableDatabase(options, data, closing);
  const readers = openReaders({ config, dataDir, closing });
  const liveQueries = openLiveQueries({ config, dataDir, closing }, log);

  const apiUrl = config.api.advertise ?? `http://${config.api.address}`;
  const driver = await startDriver({ config, dataDir, database, apiUrl, blackBox, security, time, link });
  closing.add(() => driver.stop());
  const maintenance = openMaintenance({ dataDir, driver, closing });
  // Unlike `security`, this reloads the certificates and keys when their files change.
  const liveSecurity = security && watchSecurity({ config, role: tier.role, driver, security, log });
  closing.add(() => liveSecurity?.close());
  if (liveSecurity !== undefined) keepFleetIdentityRecorded(dataDir.databasePath, liveSecurity, log);
  closing.add(time.run({ driver, dataDir, objects, onFatal }));

  const metrics = openMetrics({ database, driver, dataDir, role: tier.role, version, security: liveSecurity });
  const schemas = new SchemaWatch(database, log, schemaFiles);
  actOnEvents({ driver, log, liveQueries, schemas, dataDir, onFatal });
  const backupParts = { ...restoreCheck, objects, location: agentStore?.location, watch: liveSecurity };
  const ownParts = { database, driver, dataDir, log, assertCouldReopen: async () => assertCouldReopen(options) };
  const backups = startCheckpoints({ ...options, ...backupParts, ...ownParts, onRestore: (it) => link?.onRestore(it) });
  closing.add(() => backups?.close());
  if (backups !== undefined) metrics.addCheckpointMetrics(() => backups.status.measure());
  const node = dataDir.identity.nodeId;
  const isFinishingWrites = (): boolean => listeners.isFinishingWrites;
  const access = await Access.open({ config, node, driver, isFinishingWrites, security: liveSecurity, metrics, log });
  closing.add(() => access.close());
  agentStore?.start(node, () => aliveIn(driver.members()));

  const findings = watchFindings(config, driver, backups, log, agentStore);
  const listeners = new Listeners({ ...options, guard: access.guard, security: liveSecurity, metrics, log, closing });
  watchComponents({ findings, access, listeners, security: liveSecurity, time, metrics }, schemas);
  watchDisk({ dataDir, database, findings, closing }, onFatal);
  closing.add(() => findings.close());
  return {
    ...ownParts,
    config,
    link,
    schemaFiles,
    readers,
    userWrites: openUserWrites({ config, dataDir, closing }, driver),
    liveQueries,
    catchingUp: catchingUpOf(driver, config.query.deadline_ms),
    checkpoints: backups?.checkpoints ?? new Checkpoints(undefined),
    agentStore,
    generations: backups?.generations,
    lockedOutError: () => access.ownHostRevokedError ?? backups?.shutOut.whyUnready,
    integrity: new Integrity(driver, maintenance),
    maintenance,
    metrics,
    version,
    apiUrl,
    security: liveSecurity,
    access,
    events: openEvents({ config, dataDir, driver, log }, data.restored),
    listeners,
    ...partsOfTier(tier, agentStore),
    notifies: options.notifySocket !== undefined,
    time,
    findings,
    closing,
  };
}

async function openWritableDatabase(
  { config, tier, link }: DaemonOptions,
  { dataDir, generation, objects, restoreCheck, fallbackCopy }: Awaited<ReturnType<typeof openData>>,
  closing: CleanupStack,
): Promise<Pick<DaemonParts, "database" | "schemaFiles"> & { readonly blackBox: BlackBox }> {
  const blackBox = new BlackBox(); // Shared memory through which a watchdog sees whether the main thread is blocked.
  const schemaFiles = new SchemaFiles(config.schema?.paths, tier.schemaSql);
  const database = openDatabase({ config, schemaFiles, dataDir, blackBox, generation });
  closing.add(() => database.close());
  salvageRowsOfKeyRepair(database, config.node_dir);
  // Before the first write, compare the database with the checkpoints in the object store (`objects`), in case the disk
  // was reset to an older state. That cannot have happened while the process was running.
  if (objects !== undefined && link?.reopening?.predecessor === undefined)
    await checkForOldDisk(database, objects, restoreCheck.whyUnread);
  prepareForWrites(database, fallbackCopy);
  return { database, schemaFiles, blackBox };
}

function openMaintenance({
  dataDir,
  driver,
  closing,
}: Pick<DaemonParts, "dataDir" | "driver" | "closing">): Maintenance {
  // Maintenance moves SQLite's write-ahead log into the database file. It pauses after a disk error (`doubtful`),
  // because the disk may have lost pages of that log.
  const isPaused = (): boolean => driver.database.disk.trouble === "doubtful";
  const maintenance = new Maintenance(dataDir.databasePath, {
    holdWrites: (during) => driver.holdWrites(during),
    isPaused,
  });
  closing.add(() => maintenance.close());
  return maintenance;
}

/** Logs the driver's events, passes changed rows on, and makes the process exit after a fatal event. */
function actOnEvents(parts: {
  readonly driver: AgentDriver;
  readonly log: Logger;
  readonly liveQueries: LiveQueriesHost;
  readonly schemas: SchemaWatch;
  readonly dataDir: DataDir;
  readonly onFatal: DaemonOptions["onFatal"];
}): void {
  const { driver, log, liveQueries, schemas, dataDir, onFatal } = parts;
  driver.onEvent((event) => {
    // Disk errors are not fatal. The finding `unwritable-disk` reports them once, instead of a log line for each.
    if (event.kind === "store-failed" && driver.database.disk.isCausedByDiskFailure(event.error)) return;
    logEvent(log, event);
    if (event.kind === "changed") {
      liveQueries.onChanged(event.rows);
      schemas.onChanged(event.rows);
    }
    if (event.kind === "store-failed") onFatal(event.error);
    // The cluster has seen a later start of this node, so the process must restart with a higher boot number.
    if (event.kind === "outlived") onFatal(prepareRestartAboveBoot(dataDir, event.boot));
  });
}

function fleetPortOf(
  { role, globalApis = () => [], isStandalone }: Tier,
  store: DaemonParts["agentStore"],
): DaemonParts["fleet"] {
  return { role, globalApis, isStandalone, store };
}

function partsOfTier(
  tier: Tier,
  agentStore: DaemonParts["agentStore"],
): Pick<DaemonParts, "fleet" | "addressColumn" | "derivedTables"> {
  const { addressColumn, derivedTables = [] } = tier;
  return { fleet: fleetPortOf(tier, agentStore), addressColumn, derivedTables };
}
