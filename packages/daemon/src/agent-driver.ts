/**
 * Runs the replication logic in a real process. That logic, the class `Agent`, does no I/O: it takes inputs and returns
 * effects. The rest of the daemon uses the driver to write, and to subscribe to the agent's events.
 *
 * Everything that happens goes through the same three stages, which together are called a _step_:
 *
 * 1. `#enqueue` queues it as an input. Inputs come from _streams_ (the TCP connections between members), from the
 *    membership thread (which probes members over UDP), from timers, and from local writes.
 * 2. `#handle` passes the input to the agent.
 * 3. `#perform` carries out the returned effects in order.
 *
 * For example, a local write becomes the input `write`. The agent commits it, and returns the effect `outcome`, which
 * resolves the caller's promise. The change reaches the peers through `send` effects.
 */
import { Agent, type AgentEvent, type AgentTimer, type Effect, type Input } from "@patina/replication";
import { AppError, must, Rng, type Write, type WriteOutcome } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { Member } from "@patina/membership";
import type { Security } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { everySeconds, newSeed, type Stop, systemNow } from "@patina/system";
import { type AgentDriverOptions, seedsOf, startMembership } from "./driver-options.js";
import { diskRefusal } from "./disk/disk-watch.js";
import { supersededError } from "./replaced-errors.js";
import { GroupCommit } from "./io/group-commit.js";
import { InputQueue, untilFull } from "./io/input-queue.js";
import { LogFlusher } from "./io/log-flusher.js";
import { BlackBox } from "./membership/black-box.js";
import type { MembershipStatus } from "./membership/protocol.js";
import type { MembershipThread } from "./membership/thread.js";
import { type StreamEvents, Streams } from "./io/streams.js";
import { startSweeping } from "./log-sweeping.js";
import { AgentTimers } from "./agent-timers.js";
import { DatabaseUpkeep } from "./database-upkeep.js";
import { joiningRecorder, startsAsNewcomer } from "./newcomer.js";

const REMEMBER_PEERS_EVERY_SECONDS = 30;

export type AgentListener = (event: AgentEvent) => void;
/** Is called after every step. Observers only record what happened, for example in metrics. */
export type StepObserver = (input: Input, effects: readonly Effect[]) => void;

export class AgentDriver {
  readonly database: ReplicatedDatabase;
  /** Repairs and housekeeping, which change the database without a step. */
  readonly upkeep: DatabaseUpkeep;
  readonly #dataDir: DataDir;
  readonly #agent: Agent;
  readonly #listeners = new Set<AgentListener>();
  readonly #observers = new Set<StepObserver>();
  readonly #timers = new AgentTimers((timer) => this.#onTimer(timer));
  readonly #periodicTasks: Stop[] = [];
  /** Groups local writes into one input. Each write gets a number (`ticket`), under which its outcome comes back. */
  readonly #writes = new GroupCommit(
    (writes) => this.#handle({ kind: "write", writes }),
    (step) => this.#inputQueue.enqueue(step),
  );
  /** Shared memory from which a watchdog thread can read the current step. */
  readonly #blackBox: BlackBox;
  /** Work that needs exclusive access to the database can hold this queue (`isHeld`), which makes all inputs wait. */
  readonly #inputQueue = new InputQueue();
  // `start` opens these three, so they are undefined only until it returns.
  #membership: MembershipThread | undefined;
  #streams: Streams | undefined;
  #flusher: LogFlusher | undefined;
  #isStopped = false;
  /** True if the database had never caught up with any member when this process started. */
  readonly beganEmpty: boolean;

  private constructor({ dataDir, database, gossip, config, blackBox = new BlackBox() }: AgentDriverOptions) {
    this.database = database;
    this.upkeep = new DatabaseUpkeep(database, (event) => this.#emit(event));
    this.#dataDir = dataDir;
    this.#blackBox = blackBox;
    const remembered = dataDir.rememberedPeers();
    const isNewcomer = startsAsNewcomer({ dataDir, database, gossip }, remembered.length);
    this.beganEmpty = isNewcomer;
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
    if (isNewcomer) this.observe(joiningRecorder(this.#agent, dataDir));
  }

  /** Listens and joins the cluster. Throws `port-in-use` or `config-invalid` when an address cannot be used. */
  static async start(options: AgentDriverOptions): Promise<AgentDriver> {
    const driver = new AgentDriver(options);
    driver.#streams = await driver.#openStreams(options);
    try {
      driver.#membership = await startMembership(options, driver.#blackBox, {
        onInput: (input) => driver.#enqueue(input),
        onEvent: (event) => driver.#emit(event),
      });
    } catch (thrown) {
      await driver.#streams.stop();
      throw thrown;
    }
    driver.#flusher = new LogFlusher(`${options.dataDir.databasePath}-wal`, options.database);
    driver.#enqueue({ kind: "start" });
    driver.#startPeriodicTasks();
    return driver;
  }

  async #openStreams({ gossip, security, tellTime, database }: AgentDriverOptions): Promise<Streams> {
    const events: StreamEvents = {
      onOpened: (stream, direction, node) => {
        this.#enqueue({ kind: "stream-opened", stream, direction, ...(node === undefined ? {} : { node }) });
      },
      onFrame: (stream, bytes) => this.#enqueue({ kind: "stream-frame", stream, bytes }),
      onFlushed: (stream, bytes) => this.#enqueue({ kind: "stream-flushed", stream, bytes }),
      onClosed: (stream, reason, isRefused) => this.#enqueue({ kind: "stream-closed", stream, reason, isRefused }),
      onRefused: (from, reason) => this.#enqueue({ kind: "refused", transport: "stream", from, reason, times: 1 }),
      tellTime,
      cluster: database.cluster,
    };
    return Streams.open(gossip.address, events, security?.credentials);
  }

  /** Commits the accepted writes, leaves the cluster, and closes everything except the database. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#inputQueue.drain();
    this.#writes.close(stoppingError());
    const peersSaved = this.#rememberPeers();
    this.#isStopped = true;
    this.upkeep.stop();
    this.#timers.cancelTimeouts();
    for (const stop of this.#periodicTasks) stop();
    await this.#membership?.leave();
    await this.#streams?.stop();
    await this.#flusher?.close();
    await peersSaved;
  }

  // A step: from an input to its effects.

  /** Queues an input behind the earlier ones. */
  #enqueue(input: Input): void {
    if (this.#isStopped) return;
    const queuedBytes = input.kind === "stream-frame" ? input.bytes.length : 0;
    this.#inputQueue.enqueue(() => this.#handle(input), queuedBytes);
  }

  /** Handles an input immediately, without queueing it. */
  #handle(input: Input, now = systemNow()): void {
    if (this.#isStopped) return;
    this.#recordForWatchdog(input);
    if (input.kind === "slowdown" && this.#streams !== undefined) this.#streams.slowdown = input.factor;
    const effects = this.#agent.handle(input, now);
    for (const effect of effects) this.#perform(effect);
    for (const observer of this.#observers) observer(input, effects);
  }

  #perform(effect: Effect): void {
    switch (effect.kind) {
      case "heard":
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
      case "outcome":
        return this.#writes.settle(effect.ticket, this.#withDiskFullError(effect.outcome));
      case "event":
        return this.#emit(effect.event);
    }
  }

  /** Records the input in shared memory, so that the watchdog can report it if this step blocks the thread. */
  #recordForWatchdog(input: Input): void {
    if (input.kind === "stream-frame") this.#blackBox.noteStep(`frame of ${input.stream}`, input.bytes);
    else this.#blackBox.noteStep(input.kind === "wake" ? `wake: ${input.timer.kind}` : input.kind);
  }

  #emit(event: AgentEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  onEvent(listener: AgentListener): void {
    this.#listeners.add(listener);
  }

  observe(observer: StepObserver): void {
    this.#observers.add(observer);
  }

  // Local writes.

  /**
   * Commits a transaction, and resolves once it is on disk. Writes that arrive together share a commit. Rejects with
   * `too-many` if the queue is full, with `not-ready` if the agent has stopped or its disk is unwritable, and with
   * `member-doubled` if other members would ignore the write.
   */
  async write(write: Write): Promise<WriteOutcome> {
    if (this.#isStopped) throw stoppingError();
    const refusal = this.doubled ?? diskRefusal(this.#dataDir.path, this.database.disk);
    if (refusal !== undefined) throw refusal;
    return this.#writes.add(write);
  }

  /**
   * Runs `compute` with exclusive access to the database, and commits the write that it returns before any other
   * change. The signal `full` aborts if too many inputs queue up in the meantime. Rejects like `write`.
   */
  async writeAlone(compute: (full: AbortSignal) => Promise<Write>): Promise<WriteOutcome> {
    await this.earlierWrites();
    const { outcome } = await this.#inputQueue.runExclusively(async (full) => {
      const write = await compute(full);
      if (this.#isStopped) throw stoppingError();
      const ticketed = this.#writes.newTicket();
      this.#handle({ kind: "write", writes: [{ ticket: ticketed.ticket, write }] });
      // The outcome's promise is returned inside an object, so that exclusive access ends without waiting for it.
      return ticketed;
    });
    return outcome;
  }

  /** Resolves when all inputs so far are handled, and a write would be committed at once. Rejects like `write`. */
  async earlierWrites(): Promise<void> {
    // An empty write changes nothing, but waits in the same queues as any other. A restarted agent defers writes
    // while it waits for a peer to confirm its database.
    do await this.write({ kind: "rows", rows: [] });
    while (this.#agent.defersWrites);
  }

  /** Makes inputs wait while another connection writes, unless too many of them pile up. */
  async holdWrites(during: () => Promise<unknown>): Promise<void> {
    await this.#inputQueue.runExclusively(async (full) => untilFull(during(), full));
  }

  /**
   * Replaces the error of a commit on a full disk with one that lets the client retry at another agent. That is safe
   * because such a commit is certainly rolled back. After other disk errors, the write may have been applied.
   */
  #withDiskFullError(outcome: WriteOutcome): WriteOutcome {
    const { disk } = this.database;
    if (outcome.ok) return outcome;
    const failedOnFullDisk = outcome.error === disk.failure && disk.trouble === "full";
    if (!failedOnFullDisk) return outcome;
    return { ok: false, error: diskRefusal(this.#dataDir.path, disk) ?? outcome.error };
  }

  // The state of the cluster, and the connections to its members.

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
    | "hasSynced"
    | "freshness"
    | "lapses"
    | "isJoining"
    | "isUnconfirmed"
    | "defersWrites"
    | "supersededBy"
    | "overdue"
    | "parkedBytes"
    | "stableRounds"
    | "hasCaughtUpWith"
  > {
    return this.#agent;
  }

  /** The error to report while a newer process uses this node's id, which makes other members ignore this process. */
  get doubled(): AppError | undefined {
    const by = this.#agent.supersededBy;
    return by === undefined ? undefined : supersededError(this.#dataDir.identity.nodeId, by);
  }

  /** Whether the host at this address accepted the last TCP connection, even if the handshake failed afterwards. */
  accepts(address: string): boolean {
    return this.#streams?.accepts(address) ?? false;
  }

  /** Asks the membership protocol to contact an address at which a member may be listening. */
  call(address: string): void {
    this.#membership?.tell({ kind: "call", address });
  }

  /**
   * While this is set, the agent waits to join like a new member. Set it when an outside source, such as the global
   * index, reveals that the cluster has members which this agent has not met.
   */
  setMustJoin(mustJoin: boolean): void {
    this.#enqueue({ kind: "doubted", isDoubted: mustJoin });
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
  get isShutOut(): boolean {
    return this.#streams?.isShutOut ?? false;
  }

  /** Closes the streams of these revoked members, and rejects their streams and datagrams from now on. */
  shutOut(nodes: readonly string[]): void {
    this.#membership?.shutOut(nodes);
    this.#streams?.shutOut(nodes);
  }

  // Timers.

  #onTimer(timer: AgentTimer): void {
    const input = { kind: "wake", timer } as const;
    // A timer is queued like any other input, except for these two.
    if (timer.kind === "marks") this.#measureReplicationLag(input);
    else if (timer.kind === "sync") this.#inputQueue.enqueue(() => this.#startAntiEntropyRound(input));
    else this.#enqueue(input);
  }

  /**
   * Measuring lag writes nothing, so it can skip the queue while other work has exclusive access to the database.
   * Otherwise the agent would not notice that its replica is becoming stale during that time.
   */
  #measureReplicationLag(timerInput: Input): void {
    const skipsQueue = this.#inputQueue.isHeld && !this.#agent.defersWrites;
    if (skipsQueue) this.#handle(timerInput);
    else this.#enqueue(timerInput);
  }

  /**
   * Lets the agent compare its changes with a peer's. If that would flush SQLite's write-ahead log to disk, a
   * background thread flushes it first, so that the main thread does not block.
   */
  #startAntiEntropyRound(timerInput: Input): void {
    const now = systemNow();
    const needsDiskFlush = !this.#isStopped && this.#agent.syncsAt(now);
    if (needsDiskFlush) void this.#flusher?.flushBefore(() => this.#handle(timerInput), this.#inputQueue);
    else this.#handle(timerInput, now);
  }

  async #rememberPeers(): Promise<void> {
    return this.#dataDir.rememberPeers(this.#agent.remember(systemNow()));
  }

  #startPeriodicTasks(): void {
    const remember = (): void => void this.#rememberPeers();
    // A new member is saved within a second, because an agent that restarts during a network partition must know which
    // members it cannot reach.
    let lastMemberCount = 0;
    const rememberIfMemberJoined = (): void => {
      if (this.members().length > lastMemberCount) remember();
      lastMemberCount = this.members().length;
    };
    // While other work has exclusive access to the database, housekeeping is skipped, and reports that work is left.
    const sweep = (): boolean => this.#inputQueue.isHeld || this.upkeep.sweep();
    this.#periodicTasks.push(
      everySeconds(1, () => this.#timers.tick()),
      everySeconds(REMEMBER_PEERS_EVERY_SECONDS, remember),
      everySeconds(1, rememberIfMemberJoined),
      startSweeping(sweep),
    );
  }
}

function stoppingError(): AppError {
  return new AppError("not-ready", "the agent is stopping", { hint: "Write to another agent." });
}
