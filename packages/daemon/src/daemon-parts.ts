/**
 * The input and the result of starting an agent. A regional agent or a router passes `DaemonOptions` to `Daemon.start`,
 * which creates the `DaemonParts`: the components that the running agent consists of.
 */
import type { CatchingUp, FleetPort } from "@patina/api";
import type { AppError } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { LiveQueriesHost, ReaderPool } from "@patina/queries";
import type { AgentStore, Checkpoints, GenerationWatch } from "@patina/backup";
import type { ReplicatedDatabase } from "@patina/database";
import type { CleanupStack } from "@patina/system";
import type { AgentMetrics, Logger } from "@patina/telemetry";
import type { Frontend } from "./listeners/frontend.ts";
import type { Listeners } from "./listeners/listeners.ts";
import type { Access } from "./access/access.ts";
import type { AgentDriver } from "./agent-driver.ts";
import type { EventRecord } from "./events/event-record.ts";
import type { Maintenance } from "./maintenance/maintenance.ts";
import type { DaemonConfig } from "./config/config.ts";
import type { Integrity } from "./maintenance/integrity.ts";
import type { SchemaFiles } from "./schema/schema-files.ts";
import type { ReportedFindings } from "./findings/reported-findings.ts";
import type { watchSecurity } from "./security/transport.ts";
import type { UserWrites } from "./sql/user-writes.ts";
import type { ProcessLink } from "./switch/process-link.ts";
import type { Timekeeper } from "./time/timekeeper.ts";

/** What differs between the two tiers, regional agents and routers, while an agent is assembled. */
export interface Tier {
  readonly role: "regional" | "global";
  /** The tier's built-in schema, which is used unless `schema.paths` is configured. */
  readonly schemaSql: string;
  /** Returns the API URLs of the routers to which a regional agent publishes. */
  readonly globalApis?: () => readonly string[];
  /** Whether this region is the whole deployment, without routers. */
  readonly isStandalone?: () => boolean;
  /** The column with the addresses of a region's machines. */
  readonly addressColumn?: string;
  /** Tables that only the tier's own routes may write, because their rows are computed. */
  readonly derivedTables?: readonly string[];
}

export interface DaemonOptions {
  /** The value of `NOTIFY_SOCKET`, which systemd sets if it waits for the agent to report that it has started. */
  readonly notifySocket?: string | undefined;
  readonly config: DaemonConfig;
  /** Throws if a feature could not start again with the files that `config` names. */
  readonly checkFiles?: () => Promise<void>;
  readonly tier: Tier;
  /** The process's ports, if they outlive this agent. Otherwise the agent opens and closes its own. */
  readonly frontend?: Frontend;
  /** Without it, the agent only follows a restore at its next start. */
  readonly link?: ProcessLink;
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
  /** Replicates the database, and commits local writes. */
  readonly driver: AgentDriver;
  /** The child processes that run users' queries. */
  readonly readers: ReaderPool;
  readonly userWrites: UserWrites;
  readonly liveQueries: LiveQueriesHost;
  readonly catchingUp: CatchingUp;
  readonly checkpoints: Checkpoints;
  /** The object store for checkpoints. Undefined if none is configured. */
  readonly agentStore: AgentStore | undefined;
  /** Notices restores of the cluster, each of which starts a new generation. Undefined without an object store. */
  readonly generations: GenerationWatch | undefined;
  readonly link: ProcessLink | undefined;
  /** Throws the cause if the agent is certain to fail at reopening, for a reason on this host. */
  readonly assertCouldReopen: () => Promise<void>;
  /** Returns an error once this agent knows that its host was revoked, or was left out of a rotation of the keys. */
  readonly lockedOutError: () => AppError | undefined;
  /** Finds and repairs damaged rows. */
  readonly integrity: Integrity;
  /** Keeps SQLite's write-ahead log short. */
  readonly maintenance: Maintenance;
  readonly metrics: AgentMetrics;
  readonly apiUrl: string;
  /** The current certificates and keys. Undefined if the cluster uses plaintext. */
  readonly security: ReturnType<typeof watchSecurity> | undefined;
  readonly access: Access;
  /** The cluster's record of who did what. */
  readonly events: EventRecord;
  readonly listeners: Listeners;
  /** What the API reports about the deployment: this agent's tier, the routers and the object store. */
  readonly fleet: FleetPort;
  readonly derivedTables: readonly string[];
  readonly addressColumn: Tier["addressColumn"];
  /** Whether systemd must be notified when the agent has started. */
  readonly notifies: boolean;
  readonly time: Timekeeper;
  /** The problems that this agent reports to `patina status`. */
  readonly findings: ReportedFindings;
  /** The cleanup steps, which run in reverse order when the agent stops. */
  readonly closing: CleanupStack;
}
