/**
 * `Daemon` is one running agent. Patina has two kinds of agent, called _tiers_: regional agents hold a region's service
 * instances, and routers index which regions run each app. This class has what both need: the database, replication,
 * checkpoints (backups), access control and the HTTP API.
 *
 * A tier's code calls `Daemon.start`, adds its own tables, routes and optional features, and then calls `serve`. Most
 * other methods only forward a call to one of the daemon's components.
 */
import type { AgentPort, CatchingUp, ExtraHandlers } from "@patina/api";
import type { Now, ReachSignals, ReplicaState, Write, WriteOutcome } from "@patina/base";
import { type DataDir } from "@patina/data-dir";
import type { FindingName } from "@patina/health";
import { type LiveQueriesHost, type ReaderPool } from "@patina/queries";
import type { AgentStore } from "@patina/backup";
import type { Credentials } from "@patina/security";
import { type ReplicatedDatabase } from "@patina/database";
import { CleanupStack, systemNow } from "@patina/system";
import { type AgentMetrics, type Logger } from "@patina/telemetry";
import type { Hono } from "hono";
import type { EventRecord } from "./events/event-record.ts";
import type { Feature } from "./feature.ts";
import type { Listener, Listeners } from "./listeners/listeners.ts";
import { assemble } from "./assemble.ts";
import type { DaemonOptions, DaemonParts } from "./daemon-parts.ts";
import { openReaders } from "./sql-processes.ts";
import { type Access } from "./access/access.ts";
import { type AgentDriver, type AgentListener } from "./agent-driver.ts";
import type { DaemonConfig } from "./config/config.ts";
import { notifySystemd } from "./readiness/notify-systemd.ts";
import type { FindingText } from "./findings/reported-findings.ts";
import { createAgentPort } from "./agent-port.ts";
import type { RestrictedWriteCheck } from "./client-writes.ts";
import { assertNotSwitching } from "./switch/restore-view.ts";
import { serveApi } from "./serve-api.ts";

export class Daemon {
  readonly config: DaemonConfig;
  readonly log: Logger;
  readonly database: ReplicatedDatabase;
  /** How far `database` can be trusted, and what this agent may therefore do. */
  readonly replica: ReplicaState;
  readonly metrics: AgentMetrics;
  readonly apiUrl: string;
  readonly access: Access;
  /** The cluster's event log, which records who did what. */
  readonly events: EventRecord;
  /** The interface behind the HTTP API. It lets a tier read and write data with the same checks as the API. */
  readonly agent: AgentPort;
  readonly liveQueries: LiveQueriesHost;
  readonly catchingUp: CatchingUp;
  /** For features whose clients outlast this agent, or must be answered before it stops. */
  readonly frontend: Pick<Listeners, "keep" | "whileServing" | "onHold">;
  /** Members that were dead when this agent last ran. */
  readonly deadAtLastStop: ReadonlySet<string>;
  /** The API URLs of all members that this agent knew when it last ran, by node id. */
  readonly apisAtLastStop: ReadonlyMap<string, string>;
  /** The same members' gossip addresses. */
  readonly addressesAtLastStop: ReadonlyMap<string, string>;
  /** Runs gossip and replication. `#replication.agent` is the replication state machine, not `this.agent`. */
  readonly #replication: AgentDriver;
  readonly #dataDir: DataDir;
  readonly #parts: DaemonParts;
  readonly #closing: CleanupStack;
  #assertTierAllows: (write: Write) => void = () => undefined;
  #checkRestrictedWrite: RestrictedWriteCheck = async () => undefined;
  #tierUnreadyReasons: () => readonly string[] = () => [];

  private constructor(parts: DaemonParts) {
    this.#parts = parts;
    this.#closing = parts.closing;
    this.config = parts.config;
    this.log = parts.log;
    this.database = parts.database;
    this.replica = parts.driver.replica;
    this.metrics = parts.metrics;
    this.apiUrl = parts.apiUrl;
    this.access = parts.access;
    this.events = parts.events;
    this.#replication = parts.driver;
    this.#dataDir = parts.dataDir;
    const remembered = parts.dataDir.rememberedPeers();
    this.apisAtLastStop = new Map(remembered.map(({ nodeId, meta }) => [nodeId, meta.api]));
    this.addressesAtLastStop = new Map(remembered.map(({ nodeId, address }) => [nodeId, address]));
    const dead = remembered.filter(({ state }) => state === "dead");
    this.deadAtLastStop = new Set(dead.map(({ nodeId }) => nodeId));
    this.liveQueries = parts.liveQueries;
    this.catchingUp = parts.catchingUp;
    this.frontend = parts.listeners;
    this.agent = createAgentPort(parts, {
      assertMayWrite: (write) => this.#assertMayWrite(write),
      checkRestrictedWrite: async (rows, patterns) => this.#checkRestrictedWrite(rows, patterns),
      tierUnreadyReasons: () => this.#tierUnreadyReasons(),
    });
  }

  /** Opens every component except the HTTP API, which starts with `serve`. After an error, it closes them again. */
  static async start(options: DaemonOptions): Promise<Daemon> {
    const closing = new CleanupStack();
    try {
      const parts = await assemble(options, closing);
      options.link?.onAssembled(parts);
      return new Daemon(parts);
    } catch (thrown) {
      return closing.closeAllAndRethrow(thrown);
    }
  }

  get nodeId(): string {
    return this.#dataDir.identity.nodeId;
  }

  /** The current time. Code that also runs in the simulator reads the time here, so that the clock can be replaced. */
  now(): Now {
    return systemNow();
  }

  /** Whether a clone of this host is running with the same node id, so that the members ignore this agent. */
  get isContested(): boolean {
    return this.#replication.agent.isContested;
  }

  /** The members whose replication is lagging. The event `freshness` is emitted whenever this changes. */
  get freshness(): Pick<AgentDriver["agent"]["freshness"], "late" | "stalled" | "unfitToPublish"> {
    return this.#replication.restore.freshness;
  }

  /**
   * The lease expiries that are missing from the database. A process that registers services holds a lease, and its
   * agent writes the lease's expiry to the database. An agent that cannot write tells its peers directly instead.
   */
  get lapses(): AgentDriver["agent"]["lapses"] {
    return this.#replication.agent.lapses;
  }

  /**
   * Whether this agent has received all changes that the member `node` made before the monotonic time `untilMs`. By
   * default, that is the time at which the member joined or returned.
   */
  hasCaughtUpWith(node: string, untilMs?: number): boolean {
    return this.#replication.agent.hasCaughtUpWith(node, untilMs);
  }

  /** Whether this agent has taken over the clients of another in its process, within the time for settling. */
  get hasJustSwitched(): boolean {
    return this.#replication.restore.hasJustSwitched;
  }

  /** Whether the previous agent of this process has switched on time, in a restore that keeps leased rows. */
  get hasKeptLeasedRows(): boolean {
    return this.#replication.restore.hasKeptLeasedRows;
  }

  /** During a restore, the peers on the other side of the switch count as alive. */
  members(): ReturnType<AgentDriver["members"]> {
    return this.#replication.restore.members();
  }

  /** The peers whose last poll showed another generation than this agent's. Gossip cannot reach them. */
  otherGeneration(): ReturnType<AgentDriver["members"]> {
    return this.#replication.restore.otherGeneration();
  }

  /** Probes suspected or dead members again. Each one either comes alive, or is reported in a `silence` event. */
  recheckMembers(nodes: readonly string[]): void {
    this.#replication.recheckMembers(nodes);
  }

  /** The controls for joining the cluster. A tier uses them when an outside source, such as a router, names members. */
  get joining(): Pick<AgentDriver, "beganEmpty" | "contactAddress" | "setMustJoin"> {
    return this.#replication;
  }

  /** Members with an open stream to this agent. */
  reachable(): readonly string[] {
    return this.#replication.agent.reachable();
  }

  roundTripsMs(): ReturnType<AgentDriver["roundTripsMs"]> {
    return this.#replication.roundTripsMs();
  }

  onEvent(listener: AgentListener): void {
    this.#replication.onEvent(listener);
  }

  /**
   * Registers a _finding_, a health warning for operators. While `text` returns a message, the finding appears in
   * `/readyz`, `patina status`, the dashboard and the metrics. With `afterSeconds`, it must first last that long.
   */
  watchFinding(name: FindingName, text: FindingText, afterSeconds?: number): void {
    this.#parts.findings.watch(name, text, afterSeconds);
  }

  /** Evaluates a registered finding immediately, instead of within a second. */
  checkFindingNow(name: FindingName): void {
    this.#parts.findings.checkOne(name);
  }

  /**
   * Marks this agent's time as right. An agent distrusts its time until another agent agrees. Call this when a signed
   * request between a region and a router has shown such agreement.
   */
  confirmTime(): void {
    this.#parts.time.confirm();
  }

  /**
   * Commits one of the agent's own transactions, and resolves once it is on disk. It leaves no event, so a route must
   * write a client's rows with `agent.write` instead.
   */
  async write(write: Write): Promise<WriteOutcome> {
    this.#assertMayWrite(write);
    return this.#replication.write(write);
  }

  /**
   * Sets a check that runs before each write. `assert` throws if the tier does not allow this agent to make the write.
   */
  guardWrites(assert: (write: Write) => void): void {
    this.#assertTierAllows = assert;
  }

  /** Sets a further check for the writes of tokens that are restricted to certain apps. */
  guardRestrictedWrites(check: RestrictedWriteCheck): void {
    this.#checkRestrictedWrite = check;
  }

  /** Adds the tier's conditions for readiness. The agent is not ready while `reasons` returns a non-empty list. */
  guardReadiness(reasons: () => readonly string[]): void {
    this.#tierUnreadyReasons = reasons;
  }

  /** Sets how `replica` learns how much of its cluster this agent reaches. */
  watchReach(signals: ReachSignals): void {
    this.#replication.reach = signals;
  }

  /** Tells the members whether this agent is fit to publish its region's apps, so that they elect another if not. */
  reportFitnessToPublish(isFit: () => boolean): void {
    this.#replication.reportFitnessToPublish(isFit);
  }

  /** Runs a query in a separate process, so that the query does not block the main thread. */
  async query(sql: string, deadlineMs: number): ReturnType<ReaderPool["query"]> {
    return this.#parts.readers.query(sql, [], deadlineMs);
  }

  /** The object store that this agent currently uses for checkpoints. Undefined if none is configured. */
  get checkpointStore(): AgentStore["objects"] | undefined {
    return this.#parts.agentStore?.objects;
  }

  /** This node's current certificate; undefined for plaintext. */
  get credentials(): Credentials | undefined {
    return this.#parts.security?.credentials;
  }

  /**
   * Creates a separate pool of query processes that run `program`. A listener with its own pool cannot occupy the
   * processes that the HTTP API needs. The processes start with the first query.
   */
  openReaders(program: URL): ReaderPool {
    return openReaders(this.#parts, program);
  }

  /**
   * Keeps the write-ahead log of another SQLite file short, by restarting it. The file's writer must pause meanwhile.
   */
  async restartWalOf(path: string): Promise<void> {
    await this.#parts.maintenance.restartWalOf(path);
  }

  /** Opens a listener until the agent stops. Throws `port-in-use` or `config-invalid`. */
  async listen(listener: Listener): Promise<void> {
    await this.#parts.listeners.listen(listener);
  }

  /**
   * Registers a cleanup step. The steps run in reverse order when the agent stops, while the database is still open.
   */
  onStop(close: () => Promise<void> | void): void {
    this.#closing.add(close);
  }

  /** Starts the features, and then the API, so that a ready agent has all its listeners. Throws like `listen`. */
  async serve<Context extends { readonly routes: Hono }>(
    context: Context,
    features: readonly Feature<Context>[],
    handlers?: ExtraHandlers,
  ): Promise<void> {
    this.access.signOutgoingRequests();
    for (const feature of features) await feature.start(context, this.config);
    await serveApi(this.#parts, this.agent, context.routes, handlers);
    // `notifies` is set if systemd is waiting to hear that the agent has started.
    if (this.#parts.notifies) this.frontend.whileServing(() => notifySystemd(() => this.agent.readiness(), this.log));
  }

  /** How long changes have been waiting for a checkpoint. Undefined without an object store. */
  get checkpointWaitingMs(): number | undefined {
    return this.#parts.agentStore && this.#parts.checkpoints.waitingMs();
  }

  get checkpointAgeMs(): number | null {
    return this.#parts.agentStore === undefined ? null : this.#parts.checkpoints.ageMs();
  }

  /** Stops serving requests, leaves the cluster, and closes everything. If any step fails, it throws at the end. */
  async stop(): Promise<void> {
    await this.#closing.closeAll();
  }

  /** Throws if the tier forbids the write, or if this host is revoked. A revoked host's writes reach no other agent. */
  #assertMayWrite(write: Write): void {
    const { ownHostRevokedError } = this.access;
    if (ownHostRevokedError !== undefined) throw ownHostRevokedError;
    const isLease = write.kind === "rows" && write.rows.every(({ table }) => table === this.database.registrars.table);
    if (!isLease) assertNotSwitching(this.replica, this.#parts.listeners.isFinishingWrites);
    this.#assertTierAllows(write);
  }
}
