/**
 * Creates the components of a starting agent and connects them, for `Daemon.start`. Regional agents and routers use the
 * same order: data directory, database, query processes, gossip, metrics, checkpoints and access control. Each
 * component registers its cleanup with `closing`, which closes them in reverse order when the agent stops or the start
 * fails.
 */
import { join } from "node:path";
import { ALERTED_SEVERITIES } from "@patina/health";
import { defaultAgentConfig } from "@patina/replication";
import type { FleetPort } from "@patina/api";
import { type AppError, isUpFor } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import { LiveQueriesHost, ReaderPool } from "@patina/queries";
import {
  type AgentStore,
  aliveIn,
  Checkpoints,
  checkForOldDisk,
  eventOfRestore,
  type GenerationWatch,
  keepFleetIdentityRecorded,
  type Restored,
  startCheckpoints,
} from "@patina/backup";
import type { Security } from "@patina/security";
import { ReplicatedDatabase } from "@patina/database";
import { type CleanupStack, newDbId, systemNow } from "@patina/system";
import { AgentMetrics, createLogger, logEvent, type Logger } from "@patina/telemetry";
import { Listeners } from "./listeners/listeners.js";
import { Access } from "./access/access.js";
import { AgentDriver } from "./agent-driver.js";
import { DiskWatch } from "./disk/disk-watch.js";
import { openData, prepareForWrites } from "./disk/open-data.js";
import { EventRecord } from "./events/event-record.js";
import { BlackBox } from "./membership/black-box.js";
import { defaultWatchdogConfig } from "./membership/watchdog.js";
import { Maintenance } from "./maintenance/maintenance.js";
import type { DaemonConfig } from "./config/config.js";
import { Integrity } from "./maintenance/integrity.js";
import { startAbove } from "./replaced-errors.js";
import { SchemaFiles } from "./schema/schema-files.js";
import { SchemaWatch } from "./schema/schema-watch.js";
import { type ReportedFindings, watchFindings } from "./findings/reported-findings.js";
import { openTransport, watchSecurity } from "./security/transport.js";
import { sqlLimits } from "./sql/sql-limits.js";
import { UserWrites } from "./sql/user-writes.js";
import { Timekeeper } from "./time/timekeeper.js";

/** What differs between the two tiers, regional agents and routers, while an agent is assembled. */
export interface Tier {
  readonly role: "regional" | "global";
  /** The tier's built-in schema, which is used unless `schema.paths` is configured. */
  readonly schemaSql: string;
  /** Returns the API URLs of the routers to which a regional agent publishes. */
  readonly globalApis?: () => readonly string[];
  readonly isStandalone?: () => boolean;
  /** Tables that only the tier's own routes may write, because their rows are computed. */
  readonly derivedTables?: readonly string[];
}

export interface DaemonOptions {
  /** The value of `NOTIFY_SOCKET`, which systemd sets if it waits for the agent to report that it has started. */
  readonly notifySocket?: string | undefined;
  readonly config: DaemonConfig;
  readonly tier: Tier;
  readonly version: string;
  /** Is called when the process must exit, for example because its database is damaged. */
  readonly onFatal: (error: AppError) => void;
}

export interface DaemonParts {
  readonly version: string;
  readonly config: DaemonConfig;
  readonly log: Logger;
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly schemaFiles: SchemaFiles;
  readonly driver: AgentDriver;
  readonly readers: ReaderPool;
  readonly userWrites: UserWrites;
  readonly liveQueries: LiveQueriesHost;
  readonly checkpoints: Checkpoints;
  /** The object store for checkpoints. Undefined if none is configured. */
  readonly agentStore: AgentStore | undefined;
  readonly generations: GenerationWatch | undefined;
  /** Returns an error once this agent knows that its host was revoked, or was left out of a rotation of the keys. */
  readonly shutOut: () => AppError | undefined;
  readonly integrity: Integrity;
  readonly maintenance: Maintenance;
  readonly metrics: AgentMetrics;
  readonly apiUrl: string;
  readonly security: ReturnType<typeof watchSecurity> | undefined;
  readonly access: Access;
  readonly events: EventRecord;
  readonly listeners: Listeners;
  readonly fleet: FleetPort;
  readonly derivedTables: readonly string[];
  /** Whether systemd must be notified when the agent has started. */
  readonly notifies: boolean;
  readonly time: Timekeeper;
  readonly findings: ReportedFindings;
  readonly closing: CleanupStack;
}

export async function assemble(options: DaemonOptions, closing: CleanupStack): Promise<DaemonParts> {
  const { config, tier, version, onFatal } = options;
  const log = createLogger(config.log.level, `${tier.role}/${config.cluster.name}`);
  const security = await openTransport(config, tier.role);
  const time = await openTime(config, security, closing);
  const opened = await openData({ config, log, closing }, security);
  // `objects` is the checkpoint store, if there is one, and `atStart` is the result of checking whether a restore was
  // needed. `standIn` is a temporary copy of the database, which is used only if the disk is unwritable.
  const { agentStore, objects, generation, atStart, dataDir, standIn } = opened;
  const blackBox = new BlackBox();
  const schemaFiles = new SchemaFiles(config.schema?.paths, tier.schemaSql);
  const database = openDatabase({ config, schemaFiles, dataDir, blackBox, generation });
  closing.add(() => database.close());
  // Before the first write, compare the database with the checkpoints, in case the disk was reset to an older state.
  if (objects !== undefined) await checkForOldDisk(database, objects, atStart.whyUnread);
  prepareForWrites(database, standIn);
  const readers = openReaders({ config, dataDir, closing });
  const liveQueries = openLiveQueries({ config, dataDir, closing, log });

  const apiUrl = config.api.advertise ?? `http://${config.api.address}`;
  const driver = await startDriver({ config, dataDir, database, apiUrl, blackBox, security, time });
  closing.add(() => driver.stop());
  const maintenance = openMaintenance({ dataDir, driver, closing });
  // `watch` reloads the certificates and keys when their files change. A cluster that uses plaintext has none.
  const watch = security === undefined ? undefined : watchSecurity({ config, role: tier.role, driver, security, log });
  closing.add(() => watch?.close());
  if (watch !== undefined) keepFleetIdentityRecorded(dataDir.databasePath, watch, log);
  time.run({ driver, dataDir, objects, credentials: () => watch?.credentials, onFatal });
  const metrics = openMetrics({ database, driver, dataDir, role: tier.role, version, watch });
  const schemas = new SchemaWatch(database, log, schemaFiles);
  actOnEvents({ driver, log, liveQueries, schemas, dataDir, onFatal });
  const backupParts = { ...atStart, objects, location: agentStore?.location };
  const service = startCheckpoints({ ...options, ...backupParts, watch, database, driver, dataDir, log });
  closing.add(() => service?.close());
  if (service !== undefined) metrics.watchCheckpoints(() => service.status.measure());
  const access = await Access.open({ config, node: dataDir.identity.nodeId, driver, security: watch, metrics, log });
  closing.add(() => access.close());
  agentStore?.start(dataDir.identity.nodeId, () => aliveIn(driver.members()));
  const findings = watchFindings(config, driver, service, log, agentStore);
  const listeners = new Listeners({ config, guard: access.guard, security: watch, metrics, log, closing });
  watchParts({ findings, access, listeners, security: watch, time, metrics }, schemas);
  watchDisk({ dataDir, database, findings, closing }, onFatal);
  closing.add(() => findings.close());
  return {
    config,
    log,
    dataDir,
    database,
    schemaFiles,
    driver,
    readers,
    userWrites: openUserWrites({ config, dataDir, closing, driver }),
    liveQueries,
    checkpoints: service?.checkpoints ?? new Checkpoints(undefined),
    agentStore,
    generations: service?.generations,
    shutOut: () => access.revoked ?? service?.shutOut.whyUnready,
    integrity: new Integrity(driver, maintenance),
    maintenance,
    metrics,
    version,
    apiUrl,
    security: watch,
    access,
    events: openEvents({ config, dataDir, driver, log }, atStart.restored),
    listeners,
    fleet: fleetPortOf(tier, agentStore),
    derivedTables: tier.derivedTables ?? [],
    notifies: options.notifySocket !== undefined,
    time,
    findings,
    closing,
  };
}

function fleetPortOf(
  { role, globalApis = () => [], isStandalone }: Tier,
  store: DaemonParts["agentStore"],
): DaemonParts["fleet"] {
  return { role, globalApis, isStandalone, store };
}

/** Opens the cluster's event log. If this start has restored a checkpoint, the restore is recorded there. */
function openEvents(
  { config, dataDir, driver, log }: Pick<DaemonParts, "config" | "dataDir" | "driver" | "log">,
  restored: Restored | undefined,
): EventRecord {
  const agent = config.worker ?? dataDir.identity.nodeId.slice(0, 8);
  const events = new EventRecord(driver, agent, log);
  if (restored !== undefined) {
    const { detail, ...start } = eventOfRestore(restored, agent, { key: newDbId(), atMs: systemNow().wallMs });
    void events.keep(start, detail);
  }
  return events;
}

/** Checks this host's clock against the seeds, and against the members that were alive when this agent last ran. */
async function openTime(
  config: DaemonConfig,
  security: Security | undefined,
  closing: CleanupStack,
): Promise<Timekeeper> {
  const peerAddresses = DataDir.peersIn(config.node_dir).flatMap(({ state, address }) =>
    isUpFor("work", state) ? address : [],
  );
  const time = await Timekeeper.open([...config.gossip.seeds, ...peerAddresses], security?.credentials);
  closing.add(() => time.close());
  return time;
}

function openMaintenance({
  dataDir,
  driver,
  closing,
}: Pick<DaemonParts, "dataDir" | "driver" | "closing">): Maintenance {
  // `doubtful` means that the disk has returned an error, and may have lost pages of the write-ahead log.
  const isPaused = (): boolean => driver.database.disk.trouble === "doubtful";
  const maintenance = new Maintenance(dataDir.databasePath, {
    holdWrites: (during) => driver.holdWrites(during),
    isPaused,
  });
  closing.add(() => maintenance.close());
  return maintenance;
}

function watchDisk(
  { dataDir, database, findings, closing }: Pick<DaemonParts, "dataDir" | "database" | "findings" | "closing">,
  onFatal: DaemonOptions["onFatal"],
): void {
  const disk = new DiskWatch({ dataDir, database, onFatal });
  closing.add(() => disk.close());
  findings.watch("unwritable-disk", () => disk.fault);
  findings.checkOne("unwritable-disk");
}

/** Registers the findings, shown by `patina status`, that these components can report. */
function watchParts(
  {
    findings,
    access,
    listeners,
    security,
    time,
    metrics,
  }: Pick<DaemonParts, "findings" | "access" | "listeners" | "security" | "time" | "metrics">,
  schemas: SchemaWatch,
): void {
  findings.watch("open-api", () => access.fault);
  findings.watch("open-listener", () => listeners.fault);
  findings.watch("expiring-certificate", () => security?.fault);
  findings.watch("expiring-authority", () => security?.authorityWarning);
  findings.watch("expiring-tokens", () => access.endings.fault("token", "join token"));
  findings.watch("expiring-clients", () => access.endings.fault("certificate"));
  findings.watch("schema-file", () => schemas.faults().differs);
  findings.watch("conflicting-schema", () => schemas.faults().conflicts);
  findings.watch("wrong-clock", () => time.faultText("wrong", "disputed"));
  findings.watch("unconfirmed-clock", () => time.faultText("unconfirmed"));
  metrics.watchFindings(ALERTED_SEVERITIES, () => findings.found);
}

/** Creates a pool of query processes. They run the default reader unless `program` is given. */
export function openReaders(
  { config, dataDir, closing }: Pick<DaemonParts, "config" | "dataDir" | "closing">,
  program?: URL,
): ReaderPool {
  const readers = new ReaderPool(dataDir.databasePath, sqlLimits(config.query).readers, program);
  closing.add(() => readers.close());
  return readers;
}

function openLiveQueries({
  config,
  dataDir,
  closing,
  log,
}: Pick<DaemonParts, "config" | "dataDir" | "closing" | "log">): LiveQueriesHost {
  const options = { config: sqlLimits(config.query).live, onWarning: (text: string) => log.warn(text) };
  const liveQueries = new LiveQueriesHost(dataDir.databasePath, options);
  closing.add(() => liveQueries.close());
  return liveQueries;
}

/**
 * Must be called after the driver has started. The writer process is then closed first, and has released SQLite's write
 * lock before the driver makes its last commits.
 */
function openUserWrites({
  config,
  dataDir,
  closing,
  driver,
}: Pick<DaemonParts, "config" | "dataDir" | "closing" | "driver">): UserWrites {
  const writer = new ReaderPool(dataDir.databasePath, sqlLimits(config.query).writer);
  closing.add(() => writer.close());
  return new UserWrites(driver, writer, config.query.write_deadline_ms);
}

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
    if (event.kind === "store-failed" && driver.database.disk.isOfDisk(event.error)) return;
    logEvent(log, event);
    if (event.kind === "changed") {
      liveQueries.onChanged(event.rows);
      schemas.onChanged(event.rows);
    }
    if (event.kind === "store-failed") onFatal(event.error);
    // The cluster has seen a later start of this node, so the process must restart with a higher boot number.
    if (event.kind === "outlived") onFatal(startAbove(dataDir, event.boot));
  });
}

function openMetrics(parts: {
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly driver: AgentDriver;
  readonly role: Tier["role"];
  readonly version: string;
  readonly watch: ReturnType<typeof watchSecurity> | undefined;
}): AgentMetrics {
  const { database, driver, dataDir, role, version, watch } = parts;
  const startedMs = systemNow().monotonicMs;
  const metrics = new AgentMetrics({
    upMs: () => systemNow().monotonicMs - startedMs,
    cluster: database.cluster,
    role,
    version,
    agent: driver.agent,
    membership: () => driver.membership,
    database,
    ...(watch === undefined ? {} : { security: watch }),
  });
  driver.observe((input, effects) => metrics.observe(input, effects));
  metrics.watchDisk(join(dataDir.path, "state.db"));
  return metrics;
}

function openDatabase(parts: {
  readonly config: DaemonConfig;
  readonly schemaFiles: SchemaFiles;
  readonly dataDir: DataDir;
  readonly blackBox: BlackBox;
  /** The generation to use if the database has to be created. */
  readonly generation: number;
}): ReplicatedDatabase {
  const { config, schemaFiles, dataDir, blackBox, generation } = parts;
  return new ReplicatedDatabase({
    path: dataDir.databasePath,
    cluster: { name: config.cluster.name, generation },
    node: dataDir.identity.nodeId,
    worker: config.worker ?? dataDir.identity.nodeId,
    newDbId,
    // A clone runs at another address or in another directory, so a change of this text reveals it.
    place: `${config.gossip.advertise ?? config.gossip.address} ${dataDir.inode}`,
    schemaSql: () => schemaFiles.read(),
    // `Maintenance` writes the log back in a background thread instead.
    walAutocheckpointPages: 0,
    onRow: (table, key) => blackBox.noteRow(table, key),
  });
}

async function startDriver(parts: {
  readonly config: DaemonConfig;
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly apiUrl: string;
  readonly blackBox: BlackBox;
  readonly security: Security | undefined;
  readonly time: Timekeeper;
}): Promise<AgentDriver> {
  const { config, dataDir, database, apiUrl, blackBox, security, time } = parts;
  const isJoining = dataDir.isJoining || database.held.size === 0;
  time.limitTimestamps(database, isJoining, security?.credentials.validFromMs ?? 0);
  const { address, advertise = address, seeds } = config.gossip;
  return AgentDriver.start({
    dataDir,
    database,
    gossip: { address, advertise, seeds },
    api: apiUrl,
    config: defaultAgentConfig,
    blackBox,
    tellTime: time.header,
    watchdog: { ...defaultWatchdogConfig, abortAfterMs: config.watchdog.abort_after_ms },
    ...(security === undefined ? {} : { security }),
  });
}
