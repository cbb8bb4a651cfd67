/**
 * The three steps that take a starting agent to a replicating database, in the order in which `assemble` calls them:
 * check the clock, open the database, and start the driver that exchanges changes with other members. The database and
 * the driver share a `blackBox`, in which they record their current work for the watchdog thread.
 */
import { defaultAgentConfig } from "@patina/replication";
import { isUpFor } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import type { Security } from "@patina/security";
import { ReplicatedDatabase } from "@patina/database";
import { type CleanupStack, newDbId } from "@patina/system";
import { AgentDriver } from "./agent-driver.ts";
import type { BlackBox } from "./membership/black-box.ts";
import { defaultWatchdogConfig } from "./membership/watchdog.ts";
import type { DaemonConfig } from "./config/config.ts";
import type { DaemonOptions } from "./daemon-parts.ts";
import type { SchemaFiles } from "./schema/schema-files.ts";
import { tlsBeforeStart } from "./security/transport.ts";
import { Timekeeper } from "./time/timekeeper.ts";

/** Checks this host's clock against the seeds, and against the members that were alive when this agent last ran. */
export async function openTime(
  { config, link }: DaemonOptions,
  security: Security | undefined,
  closing: CleanupStack,
): Promise<Timekeeper> {
  const open = async (): Promise<Timekeeper> => {
    const lastLivePeers = DataDir.peersIn(config.node_dir).filter(({ state }) => isUpFor("work", state));
    const peerAddresses = lastLivePeers.map(({ address }) => address);
    return Timekeeper.open([...config.gossip.seeds, ...peerAddresses], tlsBeforeStart(config, security));
  };
  if (link !== undefined) return link.keepTime(open);
  const time = await open();
  closing.add(() => time.close());
  return time;
}

export function openDatabase(parts: {
  readonly config: DaemonConfig;
  readonly schemaFiles: SchemaFiles;
  readonly dataDir: DataDir;
  readonly blackBox: BlackBox;
  /** The cluster's generation, which rises with each restore. It is used if the database has to be created. */
  readonly generation: number;
}): ReplicatedDatabase {
  const { config, schemaFiles, dataDir, blackBox, generation } = parts;
  return new ReplicatedDatabase({
    path: dataDir.databasePath,
    cluster: { name: config.cluster.name, generation },
    node: dataDir.identity.nodeId,
    worker: config.worker ?? dataDir.identity.nodeId,
    newDbId,
    // The database uses this text to notice that it is a copy, for example from a cloned disk: a copy runs at another
    // address or in another directory than the original.
    place: `${config.gossip.advertise ?? config.gossip.address} ${dataDir.inode}`,
    schemaSql: () => schemaFiles.read(),
    // Turn off SQLite's automatic WAL checkpoints, because a background thread runs them.
    walAutocheckpointPages: 0,
    onRow: (table, key) => blackBox.noteRow(table, key),
  });
}

export async function startDriver(parts: {
  readonly config: DaemonConfig;
  readonly dataDir: DataDir;
  readonly database: ReplicatedDatabase;
  readonly apiUrl: string;
  readonly blackBox: BlackBox;
  readonly security: Security | undefined;
  readonly time: Timekeeper;
  readonly link: DaemonOptions["link"];
}): Promise<AgentDriver> {
  const { config, dataDir, database, apiUrl, blackBox, security, time, link } = parts;
  const isDatabaseEmpty = database.held.size === 0;
  const isJoining = dataDir.isJoining || isDatabaseEmpty;
  // The later write wins a conflict, so a clock that is far ahead must not date any writes. Until a member confirms the
  // clock, timestamps stay near a time that has certainly passed: the last write, or when the certificate became valid.
  // A lone host that is not joining anyone gets no such limit, because nobody could confirm its clock.
  const certificateValidFromMs = security?.credentials.validFromMs ?? 0;
  time.limitTimestamps(database, isJoining, certificateValidFromMs);

  const { address, advertise = address, seeds } = config.gossip;
  return AgentDriver.start({
    dataDir,
    database,
    gossip: { address, advertise, seeds },
    api: apiUrl,
    config: defaultAgentConfig,
    blackBox,
    tellTime: time.header,
    link,
    watchdog: { ...defaultWatchdogConfig, abortAfterMs: config.watchdog.abort_after_ms },
    ...(security === undefined ? {} : { security }),
  });
}
