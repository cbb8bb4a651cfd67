/**
 * Runs the replication logic in a real process. That logic, the class `Agent`, does no I/O: it takes inputs and returns
 * effects. The driver turns everything that happens (a frame on a stream, a message of the membership thread, a timer,
 * a local write) into an input, and performs the returned effects in order. Handling one input is called a _step_. The
 * rest of the daemon uses the driver to write, and to subscribe to the agent's events.
 */
import { Agent, type AgentEvent, type AgentTimer, type Effect, type Input } from "@patina/replication";
import { AppError, asAppError, must, Rng, type Write, type WriteOutcome } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { Member } from "@patina/membership";
import type { Security } from "@patina/security";
import type { BucketRow, QuarantineCursor, Repaired, ReplicatedDatabase } from "@patina/database";
import { everySeconds, newSeed, type Stop, systemNow, Slices } from "@patina/system";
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
import { startSweeping, SWEEP_ENTRIES } from "./log-sweeping.js";

const REMEMBER_PEERS_EVERY_SECONDS = 30;

export type AgentListener = (event: AgentEvent) => void;
/** Is called after every step. Observers only record what happened, for example in metrics. */
export type StepObserver = (input: Input, effects: readonly Effect[]) => void;

export class AgentDriver {
  readonly database: ReplicatedDatabase;
  readonly #dataDir: DataDir;
  readonly #agent: Agent;
  readonly #listeners = new Set<AgentListener>();
  readonly #observers = new Set<StepObserver>();
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #periodicTasks: Stop[] = [];
  readonly #writes = new GroupCommit(
    (writes) => this.#handle({ kind: "write", writes }),
    (step) => this.#inputQueue.enqueue(step),
  );
  readonly #blackBox: BlackBox;
  readonly #inputQueue = new InputQueue();
  #membership: MembershipThread | undefined;
  #streams: Streams | undefined;
  #flusher: LogFlusher | undefined;
  #isStopped = false;
  /**
   * The periodic rounds to run at the next one-second tick. A `sync` round compares versions with a peer, and a `marks`
   * round measures replication lag.
   */
  readonly #dueRounds = new Set<"sync" | "marks">();
  /** True if the database had never caught up with any member when this process started. */
  readonly beganEmpty: boolean;

  private constructor({ dataDir, database, gossip, config, blackBox = new BlackBox() }: AgentDriverOptions) {
    this.database = database;
    this.#dataDir = dataDir;
    this.#blackBox = blackBox;
    const remembered = dataDir.rememberedPeers();
    // A former member or a seed that has restored a checkpoint may be all that is left of its cluster, so it need not
    // wait to join. Any other host that has only a checkpoint must wait for a member, because its seeds may be wrong.
    const wasMember = database.held.originsOf(dataDir.identity.nodeId).length > 0;
    const hasNoKnownCluster = remembered.length === 0 && !wasMember && !gossip.seeds.includes(gossip.advertise);
    const isNew = database.held.size === 0 || (database.deletions.isFromCheckpoint && hasNoKnownCluster);
    // `isJoining` is set if an earlier run stopped before it had finished joining.
    const isNewcomer = isNew || dataDir.isJoining;
    this.beganEmpty = isNewcomer;
    dataDir.noteJoining(isNewcomer);
    if (isNewcomer) this.#noteWhenJoined();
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
  }

  /** Listens and joins the cluster. Throws `port-in-use` or `config-invalid` when an address cannot be used. */
  static async start(options: AgentDriverOptions): Promise<AgentDriver> {
    const driver = new AgentDriver(options);
    driver.#streams = await driver.#openStreams(options);
    try {
      driver.#membership = await startMembership(options, driver.#blackBox, {
        onInput: (input) => driver.#step(input),
        onEvent: (event) => driver.#emit(event),
      });
    } catch (thrown) {
      await driver.#streams.stop();
      throw thrown;
    }
    driver.#flusher = new LogFlusher(`${options.dataDir.databasePath}-wal`, options.database);
    driver.#step({ kind: "start" });
    driver.#startPeriodicTasks();
    return driver;
  }

  /** This node's state as its own membership thread knows it. */
  get membership(): MembershipStatus {
    return must(this.#membership, "a membership").status;
  }

  /** The factor by which this agent slows down its periodic work because the host is overloaded. It is normally 1. */
  get slowdown(): number {
    return this.#streams?.slowdown ?? 1;
  }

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
   * While this is set, the agent waits to join like a new member. A tier sets it when it learns from outside, such as
   * from a router, that the cluster has members which this agent has not met.
   */
  setMustJoin(mustJoin: boolean): void {
    this.#step({ kind: "doubted", isDoubted: mustJoin });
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

  onEvent(listener: AgentListener): void {
    this.#listeners.add(listener);
  }

  observe(observer: StepObserver): void {
    this.#observers.add(observer);
  }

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
    // An empty write changes nothing, but waits in the same queues as any other.
    do await this.write({ kind: "rows", rows: [] });
    while (this.#agent.defersWrites);
  }

  /** Makes inputs wait while another connection writes, unless too many of them pile up. */
  async holdWrites(during: () => Promise<unknown>): Promise<void> {
    await this.#inputQueue.runExclusively(async (full) => untilFull(during(), full));
  }

  /**
   * Retries every quarantined change in small batches, and emits events for the rows that change. Throws `store-busy`
   * or `store-failed`, as a write does.
   */
  async retryQuarantined(): Promise<{ applied: number; remaining: number }> {
    let applied = 0;
    let cursor: QuarantineCursor | undefined;
    const slices = new Slices();
    do {
      const { outcome, next } = this.#reportingFailure(() => this.database.retryQuarantined(cursor));
      applied += outcome.applied;
      cursor = next;
      if (outcome.rows.length > 0) this.#emit({ kind: "changed", source: "remote", rows: outcome.rows });
      for (const conflict of outcome.conflicts) this.#emit(conflict);
      await slices.next();
    } while (cursor !== undefined && !this.#isStopped);
    return { applied, remaining: this.#isStopped ? 0 : this.database.quarantinedCount() };
  }

  /** Deletes a quarantined change, or returns false if it does not exist. Throws `store-busy` or `store-failed`. */
  discardQuarantined(change: QuarantineCursor): boolean {
    return this.#reportingFailure(() => this.database.discardQuarantined(change));
  }

  /** Repairs a bucket (one part of a table) with a peer's copy of its rows, and reports the changed rows. */
  repair(table: string, mine: readonly BucketRow[], theirs: readonly BucketRow[]): Repaired {
    const repaired = this.#reportingFailure(() => this.database.repairs.repair(table, mine, theirs));
    if (repaired.rows.length > 0) this.#emit({ kind: "changed", source: "remote", rows: repaired.rows });
    return repaired;
  }

  /** Commits the accepted writes, leaves the cluster, and closes everything except the database. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#inputQueue.drain();
    this.#writes.close(stoppingError());
    const peersSaved = this.#rememberPeers();
    this.#isStopped = true;
    for (const timer of this.#timers) clearTimeout(timer);
    for (const stop of this.#periodicTasks) stop();
    await this.#membership?.leave();
    await this.#streams?.stop();
    await this.#flusher?.close();
    await peersSaved;
  }

  async #openStreams({ gossip, security, tellTime, database }: AgentDriverOptions): Promise<Streams> {
    const events: StreamEvents = {
      onOpened: (stream, direction, node) => {
        this.#step({ kind: "stream-opened", stream, direction, ...(node === undefined ? {} : { node }) });
      },
      onFrame: (stream, bytes) => this.#step({ kind: "stream-frame", stream, bytes }),
      onFlushed: (stream, bytes) => this.#step({ kind: "stream-flushed", stream, bytes }),
      onClosed: (stream, reason, isRefused) => this.#step({ kind: "stream-closed", stream, reason, isRefused }),
      onRefused: (from, reason) => this.#step({ kind: "refused", transport: "stream", from, reason, times: 1 }),
      tellTime,
      cluster: database.cluster,
    };
    return Streams.open(gossip.address, events, security?.credentials);
  }

  /** Queues an input behind the earlier ones. */
  #step(input: Input): void {
    if (this.#isStopped) return;
    this.#inputQueue.enqueue(() => this.#handle(input), input.kind === "stream-frame" ? input.bytes.length : 0);
  }

  /** Handles an input immediately, without queueing it. */
  #handle(input: Input, now = systemNow()): void {
    if (this.#isStopped) return;
    this.#noteStep(input);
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
        return this.#schedule(effect.timer, effect.afterMs);
      case "outcome":
        return this.#writes.settle(effect.ticket, this.#withDiskFullError(effect.outcome));
      case "event":
        return this.#emit(effect.event);
    }
  }

  /**
   * Replaces the error of a commit on a full disk with one that lets the client retry at another agent. That is safe
   * because such a commit is certainly rolled back. After other disk errors, the write may have been applied.
   */
  #withDiskFullError(outcome: WriteOutcome): WriteOutcome {
    const { disk } = this.database;
    if (outcome.ok || outcome.error !== disk.failure || disk.trouble !== "full") return outcome;
    return { ok: false, error: diskRefusal(this.#dataDir.path, disk) ?? outcome.error };
  }

  /**
   * Sets one of the agent's timers. A round that is due in about a second uses the tick of all periodic work, which
   * saves a wake-up. Agents tick at different moments, so the rounds of a cluster are still spread out.
   */
  #schedule(timer: AgentTimer, afterMs: number): void {
    const isRound = timer.kind === "sync" || timer.kind === "marks";
    if (isRound && Math.round(afterMs / 1000) === 1) this.#dueRounds.add(timer.kind);
    else this.#after(afterMs, () => this.#wake(timer));
  }

  #wakeForRound(): void {
    const due = [...this.#dueRounds];
    this.#dueRounds.clear();
    for (const kind of due) this.#wake({ kind });
  }

  #wake(timer: AgentTimer): void {
    const input = { kind: "wake", timer } as const;
    // Measuring lag writes nothing, so it can skip the queue while other work has exclusive access to the database.
    // Otherwise the agent would not notice that its replica is becoming stale during that time.
    if (timer.kind === "marks" && this.#inputQueue.isHeld && !this.#agent.defersWrites) return this.#handle(input);
    if (timer.kind !== "sync") return this.#step(input);
    // If the round would sync the disk, a background thread does that first, so that the main thread does not block.
    this.#inputQueue.enqueue(() => {
      const now = systemNow();
      if (this.#isStopped || !this.#agent.syncsAt(now)) this.#handle(input, now);
      else void this.#flusher?.flushBefore(() => this.#handle(input), this.#inputQueue);
    });
  }

  /** Records the input in shared memory, so that the watchdog can report it if this step blocks the thread. */
  #noteStep(input: Input): void {
    if (input.kind === "stream-frame") this.#blackBox.noteStep(`frame of ${input.stream}`, input.bytes);
    else this.#blackBox.noteStep(input.kind === "wake" ? `wake: ${input.timer.kind}` : input.kind);
  }

  #emit(event: AgentEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  #after(delayMs: number, work: () => void): void {
    // `setTimeout` waits at least a millisecond, which would add up when a flood of changes is applied in many steps.
    if (delayMs === 0) return void setImmediate(work);
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      work();
    }, delayMs);
    this.#timers.add(timer);
  }

  /**
   * Runs database work that has no caller to throw to. A failure is emitted like that of a write, and returns
   * undefined.
   */
  #runInBackground<T>(work: () => T): T | undefined {
    try {
      return this.#reportingFailure(work);
    } catch (thrown) {
      // If the database was busy, the work is retried soon. Any other failure has already been emitted.
      if (!(thrown instanceof AppError)) throw thrown;
      return undefined;
    }
  }

  /** Runs database work. If that fails for any reason but a busy database, emits `store-failed` before throwing. */
  #reportingFailure<T>(work: () => T): T {
    try {
      return work();
    } catch (thrown) {
      const error = asAppError(thrown, "store-failed");
      if (error.code !== "store-busy") this.#emit({ kind: "store-failed", error });
      throw error;
    }
  }

  async #rememberPeers(): Promise<void> {
    return this.#dataDir.rememberPeers(this.#agent.remember(systemNow()));
  }

  #startPeriodicTasks(): void {
    const remember = (): void => void this.#rememberPeers();
    // A new member is saved within a second, because an agent that restarts during a network partition must know which
    // members it cannot reach.
    let lastMemberCount = 0;
    const rememberNew = (): void => {
      if (this.members().length > lastMemberCount) remember();
      lastMemberCount = this.members().length;
    };
    const maintain = (): boolean => !this.database.refusesWrites && this.database.maintain(SWEEP_ENTRIES);
    // Returns whether housekeeping may be left to do. That includes a batch that has failed, or that was skipped
    // because other work has exclusive access to the database.
    const sweep = (): boolean => this.#inputQueue.isHeld || this.#runInBackground(maintain) !== false;
    this.#periodicTasks.push(
      everySeconds(1, () => this.#wakeForRound()),
      everySeconds(REMEMBER_PEERS_EVERY_SECONDS, remember),
      everySeconds(1, rememberNew),
      startSweeping(sweep),
    );
  }

  /** Records in the data directory whether the agent is still joining, so that a restart does not end the wait. */
  #noteWhenJoined(): void {
    let wasJoining = true;
    this.observe(() => {
      const { isJoining } = this.#agent;
      if (isJoining === wasJoining) return;
      wasJoining = isJoining;
      this.#dataDir.noteJoining(isJoining);
    });
  }
}

function stoppingError(): AppError {
  return new AppError("not-ready", "the agent is stopping", { hint: "Write to another agent." });
}
