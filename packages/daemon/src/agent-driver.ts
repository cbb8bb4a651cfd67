/**
 * Connects the replication logic to real sockets and timers. That logic, the class `Agent`, is a state machine that
 * also runs in a simulator. In each _step_, it takes one input, such as "these bytes have arrived", and returns
 * effects, such as "send these bytes". Four components supply the inputs, and perform the effects:
 *
 * - local writes;
 * - timers;
 * - _streams_, the TCP connections to other members;
 * - the membership thread, which probes other members over UDP.
 *
 * The rest of the daemon reaches these components through the driver.
 */
import { Agent, type AgentEvent, type Effect } from "@patina/replication";
import {
  type AppError,
  must,
  type ReachSignals,
  type ReplicaState,
  replicaStateOf,
  Rng,
  signalsOf,
} from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { Member } from "@patina/membership";
import { MemberTls, type Security } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { everySeconds, newSeed, type Stop } from "@patina/system";
import { Revocations } from "./access/revocations.ts";
import { type AgentDriverOptions, seedsOf, startMembership } from "./driver-options.ts";
import { untilDoneOrQueueFull } from "./io/input-queue.ts";
import { LogFlusher } from "./io/log-flusher.ts";
import { BlackBox } from "./membership/black-box.ts";
import type { MembershipStatus } from "./membership/protocol.ts";
import type { MembershipThread } from "./membership/thread.ts";
import type { Streams } from "./io/streams.ts";
import { startSweeping } from "./log-sweeping.ts";
import { AgentTimers } from "./agent-timers.ts";
import { DatabaseUpkeep } from "./database-upkeep.ts";
import { LocalWrites } from "./local-writes.ts";
import { joiningRecorder, startsAsNewcomer } from "./newcomer.ts";
import { savePeers, startSavingPeers } from "./peer-saving.ts";
import { type StepObserver, StepRunner } from "./step-runner.ts";
import { openStreams } from "./stream-inputs.ts";
import { RestoreView } from "./switch/restore-view.ts";
import { TimerInputs } from "./timer-inputs.ts";

export type AgentListener = (event: AgentEvent) => void;

export class AgentDriver {
  readonly database: ReplicatedDatabase;
  readonly replica: ReplicaState;
  readonly restore: RestoreView;
  /** The signals of `replica` that a tier measures. */
  reach: ReachSignals = { isInMinority: () => false, unverifiedSinceMs: () => undefined };
  /** Repairs and housekeeping, which change the database without a step. */
  readonly upkeep: DatabaseUpkeep;
  /** True if the database had never caught up with any member when this process started. */
  readonly beganEmpty: boolean;
  /** Commits a transaction, and resolves once it is on disk. */
  readonly write: LocalWrites["write"];
  /** Computes and commits a write while nothing else can change the database. */
  readonly writeAlone: LocalWrites["writeAlone"];
  /** Waits for all writes so far. */
  readonly earlierWrites: LocalWrites["earlierWrites"];
  /** For every connection to or from a gossip port. It follows new certificates and revocations. Undefined for plaintext. */
  readonly memberTls: MemberTls | undefined;

  readonly #dataDir: DataDir;
  readonly #agent: Agent;
  /** Queues the inputs, runs one step for each, and passes the effects to `#perform`. */
  readonly #steps: StepRunner;
  readonly #writes: LocalWrites;
  /** Turns each timer that fires into an input. */
  readonly #timerInputs: TimerInputs;
  readonly #timers = new AgentTimers((timer) => this.#timerInputs.deliver(timer));
  readonly #listeners = new Set<AgentListener>();
  readonly #periodicTasks: Stop[] = [];
  // `#membership` and `#streams` are undefined only until `start` returns.
  #membership: MembershipThread | undefined;
  #streams: Streams | undefined;

  /** `blackBox` records the current step, so that a watchdog in the membership thread can report a step that hangs. */
  private constructor({ dataDir, database, gossip, config, link, security }: AgentDriverOptions, blackBox: BlackBox) {
    this.database = database;
    this.memberTls =
      security && new MemberTls(security.credentials, new Revocations(database).hostsOf(database.cluster.name));
    this.upkeep = new DatabaseUpkeep(database, (event) => this.#emit(event));
    this.#dataDir = dataDir;
    const remembered = dataDir.rememberedPeers();
    // A newcomer is an agent that has never caught up with a member. It is not ready until it does.
    const isNewcomer = startsAsNewcomer({ dataDir, database, gossip }, remembered.length);
    this.beganEmpty = isNewcomer;
    // Note this on disk, so that an agent that restarts with half of the data is still a newcomer.
    dataDir.noteJoining(isNewcomer);
    this.#agent = new Agent({
      isNewcomer,
      cluster: database.cluster,
      self: { ...dataDir.identity, address: gossip.advertise },
      seeds: seedsOf(gossip),
      remembered,
      database,
      config,
      rng: new Rng(newSeed()),
    });
    const { nodeId } = dataDir.identity;
    const reach: ReachSignals = {
      isInMinority: () => this.reach.isInMinority(),
      unverifiedSinceMs: () => this.reach.unverifiedSinceMs(),
    };
    const restore = new RestoreView(this.#agent, (event) => this.#emit(event), link?.reopening);
    this.restore = restore;
    this.replica = replicaStateOf(signalsOf({ nodeId, agent: this.#agent, database, ...reach, restore }));
    this.#steps = new StepRunner({
      agent: this.#agent,
      blackBox,
      perform: (effect) => this.#perform(effect),
      onSlowdown: (factor) => {
        if (this.#streams !== undefined) this.#streams.slowdown = factor;
      },
    });
    this.#timerInputs = new TimerInputs(this.#agent, this.#steps);
    this.#writes = new LocalWrites(this.#agent, this.#steps, { dataDir, database });
    this.write = this.#writes.write.bind(this.#writes);
    this.writeAlone = this.#writes.writeAlone.bind(this.#writes);
    this.earlierWrites = this.#writes.earlierWrites.bind(this.#writes);
    // The recorder clears the note on disk once the agent has caught up.
    if (isNewcomer) this.observeSteps(joiningRecorder(this.#agent, dataDir));
  }

  /** Listens and joins the cluster. Throws `port-in-use` or `config-invalid` when an address cannot be used. */
  static async start(options: AgentDriverOptions): Promise<AgentDriver> {
    const { blackBox = new BlackBox() } = options;
    const driver = new AgentDriver(options, blackBox);
    driver.#streams = await openStreams(options, driver.#steps, driver.memberTls);
    try {
      driver.#membership = await startMembership(options, blackBox, {
        onInput: (input) => driver.#steps.enqueue(input),
        onEvent: (event) => driver.#emit(event),
      });
    } catch (thrown) {
      await driver.#streams.stop();
      throw thrown;
    }
    // Some steps sync SQLite's log to disk, which would block the main thread. The flusher syncs it in the background
    // first.
    driver.#timerInputs.flusher = new LogFlusher(`${options.dataDir.databasePath}-wal`, options.database);
    driver.#steps.enqueue({ kind: "start" });
    driver.#startPeriodicTasks();
    return driver;
  }

  #startPeriodicTasks(): void {
    // Runs one batch of housekeeping, unless other work holds the database. A result of true means "call me again".
    const sweep = (): boolean => this.#steps.queue.hasExclusiveWork || this.upkeep.sweep();
    this.#periodicTasks.push(
      everySeconds(1, () => this.#timers.tick()),
      ...startSavingPeers(this.restore, this.#dataDir),
      startSweeping(sweep),
    );
  }

  /** Commits the accepted writes, leaves the cluster, and closes everything except the database. */
  async stop(): Promise<void> {
    if (this.#steps.isStopped) return;
    this.#steps.queue.drain();
    this.#writes.close();
    const peersSaved = savePeers(this.restore, this.#dataDir);
    this.#steps.isStopped = true;
    this.upkeep.stop();
    this.#timers.cancelTimeouts();
    for (const stop of this.#periodicTasks) stop();
    await this.#membership?.leave();
    await this.#streams?.stop();
    await this.#timerInputs.flusher?.close();
    await peersSaved;
  }

  #perform(effect: Effect): void {
    switch (effect.kind) {
      case "heard": // A member's message on a stream shows that it is alive.
        return this.#membership?.noteHeard(effect.node);
      case "unreachable":
        return this.#membership?.tell(effect);
      case "open-stream":
        return this.#streams?.dial(effect.stream, effect.node, effect.address);
      case "send":
        return this.#streams?.send(effect.stream, effect.bytes);
      case "close-stream":
        return this.#streams?.close(effect.stream);
      case "wake":
        return this.#timers.schedule(effect.timer, effect.afterMs);
      case "outcome": // A local write has finished. The ticket identifies its waiting caller.
        return this.#writes.settle(effect.ticket, effect.outcome);
      case "event":
        return this.#emit(effect.event);
    }
  }

  #emit(event: AgentEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  onEvent(listener: AgentListener): void {
    this.#listeners.add(listener);
  }

  observeSteps(observer: StepObserver): void {
    this.#steps.observers.add(observer);
  }

  /**
   * Pauses the steps while `during` writes on another SQLite connection. The pause ends early if the queue fills up.
   */
  async holdWrites(during: () => Promise<unknown>): Promise<void> {
    await this.#steps.queue.runExclusively(async (queueFull) => untilDoneOrQueueFull(during(), queueFull));
  }

  // The remaining methods only forward the daemon's calls to the components.

  /** This node's state as its own membership thread knows it. */
  get membership(): MembershipStatus {
    return must(this.#membership, "a membership").status;
  }

  /** The factor by which this agent slows down its periodic work because the host is overloaded. It is normally 1. */
  get slowdown(): number {
    return this.#streams?.slowdown ?? 1;
  }

  /** A read-only view of the replication state. */
  get agent(): Pick<
    Agent,
    | "members"
    | "reachable"
    | "freshness"
    | "lapses"
    | "isDiskUnconfirmed"
    | "defersWrites"
    | "isContested"
    | "overdue"
    | "parkedBytes"
    | "stableRounds"
    | "hasCaughtUpWith"
    | "isAnyPeerAhead"
  > {
    return this.#agent;
  }

  /** The error to report if a newer process uses this node's id. Other members then ignore this process. */
  get duplicateNodeError(): AppError | undefined {
    return this.#writes.duplicateNodeError;
  }

  /** Whether the host at this address accepted the last TCP connection, even if the handshake failed afterwards. */
  wasLastDialAccepted(address: string): boolean {
    return this.#streams?.wasLastDialAccepted(address) ?? false;
  }

  /** Asks the membership protocol to contact an address at which a member may be listening. */
  contactAddress(address: string): void {
    this.#membership?.tell({ kind: "call", address });
  }

  recheckMembers(nodes: readonly string[]): void {
    this.#membership?.tell({ kind: "recheck", nodes });
  }

  /**
   * Makes the agent wait to join like a new member, or ends that wait. Pass true if an outside source, such as the
   * global index, shows members that this agent has not met.
   */
  setMustJoin(mustJoin: boolean): void {
    this.#steps.enqueue({ kind: "must-join", mustJoin });
  }

  reportFitnessToPublish(isFit: () => boolean): void {
    this.#agent.reportFitnessToPublish(isFit);
  }

  members(): readonly Member[] {
    return this.#agent.members();
  }

  async roundTripsMs(): ReturnType<MembershipThread["roundTripsMs"]> {
    return must(this.#membership, "a membership").roundTripsMs();
  }

  /** Uses new keys for datagrams and new certificates for new streams. Open streams stay open. */
  replaceSecurity({ credentials, keyring }: Security): void {
    this.#membership?.replaceKeys(keyring);
    this.#streams?.replaceCredentials(credentials);
  }

  /** True once a peer has rejected this member as revoked. A revoked member cannot learn that through replication. */
  get wasRejectedAsRevoked(): boolean {
    return this.#streams?.isShutOut ?? false;
  }

  /** Closes the streams of these revoked members, and rejects their streams and datagrams from now on. */
  blockRevokedMembers(nodes: readonly string[]): void {
    this.#membership?.blockRevokedMembers(nodes);
    this.#streams?.blockRevokedMembers(nodes);
  }
}
