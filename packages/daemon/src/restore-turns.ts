/**
 * Takes a running agent through an operator's restore, by the rules in the backup package's `turns/`. The stages are in
 * this package's `turns/`: the agent is `Departing` before its restart, and `Arriving` after it. `HearsayWatch` covers
 * an agent that learns of the restore only from its peers.
 *
 * Two generations cannot gossip, so each would take the other for dead. Meanwhile, this class therefore corrects the
 * members and the freshness that the rest of the agent sees.
 */
import { markLeftBehind, type PendingSwitch, type Restored, TURN_LIMITS, unmarkLeftBehind } from "@patina/backup";
import { AppError, isUpFor, must } from "@patina/base";
import type { Member } from "@patina/membership";
import { type AgentEvent, FRESH, type Freshness, memberOf } from "@patina/replication";
import { monotonicMs, systemNow } from "@patina/system";
import { Arriving } from "./turns/arriving.ts";
import { Departing } from "./turns/departing.ts";
import { HearsayWatch } from "./turns/hearsay-watch.ts";
import { type Note, readNote, removeNote, writeNote } from "./turns/switching-note.ts";
import { causeWithRemedy, type Replication, type Surroundings, type TurnContext } from "./turns/turn-context.ts";

const HEARSAY_EVERY_MS = 250;
/** The age that a replica reports when it begins to settle or is left behind. Lookups then prefer other sources. */
const INITIAL_AGE_MS = 10_000;
/** An agent that returns later than this finds the restore finished. */
const NOTE_VALID_MS = 2 * TURN_LIMITS.settleMs;

export class RestoreTurns {
  /** Set once the API is open, and the next agent may therefore stop. */
  isServing = false;
  /** Whether this process has started as part of the turns, and so need not catch up with a peer first. */
  hasSwitched = false;
  /** The workers whose leased rows the replica lacks, although writes have resumed. The old lists have those rows. */
  awaitedWorkers: readonly string[] = [];
  readonly #parts: Replication & { readonly emit: (event: AgentEvent) => void };
  #context: TurnContext | undefined;
  #arriving: Arriving | undefined;
  #departing: Departing | undefined;
  #hearsay: HearsayWatch | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The last measurement before the news of a restore. Undefined while the agent works as usual. */
  #frozen: Freshness | undefined;
  #leftBehindSinceMs: number | undefined;
  #isMarked = false;
  #reportedStaleSinceMs: number | undefined;
  /** The peers that count as alive whatever gossip says, or as dead until gossip knows of them. */
  #presumed = new Map<string, Member>();

  constructor(parts: Replication & { readonly emit: (event: AgentEvent) => void }) {
    this.#parts = parts;
  }

  /** Begins to settle if this start is part of a restore. Call it before anything relies on the replica's state. */
  start(surroundings: Surroundings, restored: Restored | undefined): void {
    const knownPeers = (): Map<string, Member> => {
      const known = [...this.#parts.dataDir.rememberedPeers().map(memberOf), ...this.members()];
      return new Map(known.map((it) => [it.nodeId, it]));
    };
    const context: TurnContext = {
      ...this.#parts,
      ...surroundings,
      knownPeers,
      onDecided: () => this.#apply(),
      abandonIfLost: async (pending) => this.#abandonIfLost(context, pending),
    };
    this.#context = context;
    this.#hearsay = new HearsayWatch(context);
    this.#timer = setInterval(() => this.#tick(), HEARSAY_EVERY_MS).unref();

    const { generation } = this.#parts.database.cluster;
    const { running = [], inTurns = false, keepLeased = false, atMs = 0 } = restored?.operatorRestore ?? {};
    const isRecent = (sinceMs: number): boolean => systemNow().wallMs - sinceMs < NOTE_VALID_MS;
    let note = readNote(context);
    if (note !== undefined && note.generation > generation) {
      if (isRecent(note.atMs)) this.#awaitStore(context, note);
      return;
    }
    if (note?.generation !== generation || !isRecent(note.atMs)) {
      // An agent that was down at the commit has left no note, but may start while the others are taking turns.
      if (running.length === 0 || !isRecent(atMs)) return removeNote(context);
      note = writeNote(context, { generation, running, inTurns, keepLeased });
    }
    void this.#settle(context, new Arriving(context, note));
  }

  /** Resolves at once unless the agent is settling. */
  async untilMayServe(): Promise<void> {
    await this.#arriving?.untilMayServe();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#arriving?.stop();
    this.#departing?.stop();
    this.#hearsay?.reset();
  }

  // What the rest of the agent sees.

  get isAwaitingTurn(): boolean {
    return this.#frozen !== undefined;
  }

  get isLeftBehind(): boolean {
    return this.#leftBehindSinceMs !== undefined;
  }

  get isSettling(): boolean {
    return this.#arriving !== undefined;
  }

  get isAwaitingPeers(): boolean {
    return this.#arriving?.isAwaitingPeers === true;
  }

  get isUnrepaired(): boolean {
    return this.#arriving?.isUnrepaired === true;
  }

  /** While the agent is settling or left behind, the monotonic time from which its replica counts as stale. */
  get staleSinceMs(): number | undefined {
    return this.#leftBehindSinceMs ?? (this.#arriving && this.#arriving.startedMs - INITIAL_AGE_MS);
  }

  /** Undefined for an agent that has left the line, because nobody should wait for it. */
  get stage(): "downloading" | "waiting" | "settling" | undefined {
    const progress = this.#departing?.progress;
    if (progress !== undefined) return progress === "blocked" ? undefined : progress;
    return this.isSettling ? "settling" : undefined;
  }

  /** The old generation accepts no more rows, so a replica that was current stays current as its peers leave. */
  get freshness(): Freshness {
    return this.#frozen ?? this.#parts.agent.freshness;
  }

  members(): readonly Member[] {
    const members = this.#parts.agent.members();
    if (this.#presumed.size === 0) return members;
    const byNode = new Map([...this.#presumed, ...members.map((it) => [it.nodeId, it] as const)]);
    return [...byNode.values()]
      .map((it): Member => (isPresumedAlive(this.#presumed.get(it.nodeId)) ? { ...it, state: "alive" } : it))
      .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  /** The text of the finding `blocked-restore`. */
  get blockedFault(): string | undefined {
    const error = this.#departing?.whyBlocked;
    if (error === undefined) return undefined;
    const meanwhile = this.isAwaitingTurn
      ? "it keeps answering lookups, but refuses writes"
      : "it serves the old data, and accepts writes that the restore will revert and save";
    return `this agent cannot restore generation ${this.#departing?.pending.generation}: ${causeWithRemedy(error)}. Until a retry succeeds, ${meanwhile}`;
  }

  /** The text of the finding `left-behind`. */
  get leftBehindFault(): string | undefined {
    const cause = this.#hearsay?.whyLeftBehind;
    if (cause === undefined) return undefined;
    return `its peers have switched to restored data, but this agent cannot read that restore: ${cause}. Until it can, it keeps answering lookups, but refuses writes`;
  }

  /** Responds to a peer's poll. The peer's `generation` is only a reason to look, because the store alone decides. */
  answerPoll(generation: number): string {
    const known = this.#departing?.pending.generation ?? this.#parts.database.cluster.generation;
    if (generation > known) this.#hearsay?.hear(known);
    if (!this.isServing) return "starting";
    if (this.#departing !== undefined) return this.#departing.progressForPeers;
    if (this.#hearsay?.isOutOfLine === true && generation > known) return "unconfirmed";
    if (this.#arriving === undefined) return "settled";
    return this.#arriving.isCombining ? "combining" : "settling";
  }

  // The stages.

  /** Resolves to true when the agent should exit, and to false if this restore was replaced or lost. */
  async awaitTurn(pending: PendingSwitch): Promise<boolean> {
    const context = must(this.#context, "a started agent");
    const wasOutOfLine = this.#departing?.state.wasOutOfLine === true || this.#hearsay?.wasOutOfLine === true;
    const departing = new Departing(context, pending, { wasOutOfLine, isLeftBehind: this.isLeftBehind });
    this.#departing?.stop();
    this.#departing = departing;
    this.#hearsay?.reset();
    // An agent that has not settled stays that way, so that it does not pass its incomplete lists on.
    this.#arriving?.stop();
    this.#apply();
    return departing.run();
  }

  /**
   * The note shows that an earlier process read a restore, although this one has started without the store. It departs
   * again, and is blocked until a check of the store either begins the real switch, or finds no restore.
   */
  #awaitStore(context: TurnContext, note: Note): void {
    if (context.backups?.generations === undefined) return;
    const assertCouldSwitch = async (): Promise<void> => this.#abandonIfLost(context, pending);
    const pending: PendingSwitch = { ...note, assertCouldSwitch, download: async () => undefined };
    this.awaitTurn(pending).catch((err: unknown) => context.log.warn({ err }, "cannot await the restore"));
  }

  async #abandonIfLost(context: TurnContext, pending: PendingSwitch): Promise<void> {
    const { generation } = pending;
    const newest = await context.backups?.generations.check(generation);
    // If the store has another restore, the check has begun the switch to it, which replaces this departure.
    if (this.#departing?.pending !== pending || newest === undefined || newest >= generation) return;
    context.log.warn({ generation }, "the store no longer has the restore, so this agent keeps its data");
    this.#departing.stop();
    this.#departing = undefined;
    removeNote(context);
    this.#apply();
  }

  async #settle(context: TurnContext, arriving: Arriving): Promise<void> {
    this.#arriving = arriving;
    try {
      if (!(await arriving.run(() => this.isServing))) return;
    } catch (err) {
      context.log.warn({ err }, "cannot tell whether the restored data has settled");
    }
    arriving.stop();
    this.#arriving = undefined;
    removeNote(context);
    this.#apply();
  }

  #tick(): void {
    if (this.#departing !== undefined) return;
    this.#hearsay?.tick(() => this.members());
    if (this.#presumed.size > 0 || this.#isMarked || this.#hearsay?.wasOutOfLine === true) this.#apply();
  }

  /** Derives what the rest of the agent sees from the stages, and announces what has changed. */
  #apply(): void {
    const { agent, emit } = this.#parts;
    const before = { ...this.freshness, staleSinceMs: this.#reportedStaleSinceMs ?? this.freshness.staleSinceMs };
    const hasResumed = this.#departing?.hasResumed === true;
    const isLeftBehind = this.#departing?.state.isLeftBehind ?? this.#hearsay?.whyLeftBehind !== undefined;
    const isWaiting = isLeftBehind || (this.#departing !== undefined && !hasResumed);
    if (hasResumed) this.#arriving = undefined;
    const isDeparting = this.#departing !== undefined;
    this.#setMarked(
      isLeftBehind || hasResumed || (isDeparting ? this.#isMarked : this.#hearsay?.wasOutOfLine === true),
    );
    if (!isLeftBehind) this.#leftBehindSinceMs = undefined;
    else this.#leftBehindSinceMs ??= Math.min(monotonicMs() - INITIAL_AGE_MS, before.staleSinceMs ?? Infinity);

    // A left-behind agent's peers only seem late, and its findings must not blame the network for that.
    const wasWaiting = this.isAwaitingTurn;
    if (isLeftBehind) this.#frozen = FRESH;
    else this.#frozen = isWaiting ? (this.#frozen ?? agent.freshness) : undefined;
    if (this.#arriving !== undefined) this.hasSwitched = this.#arriving.hasSwitched;
    this.awaitedWorkers = this.#arriving?.awaitedWorkers ?? [];
    this.#updatePresumed();

    if (this.staleSinceMs === this.#reportedStaleSinceMs && (isWaiting || !wasWaiting)) return;
    this.#reportedStaleSinceMs = this.staleSinceMs;
    const freshness = { ...this.freshness, staleSinceMs: this.staleSinceMs ?? this.freshness.staleSinceMs };
    emit({ kind: "freshness", freshness, before });
  }

  #updatePresumed(): void {
    const { agent, emit } = this.#parts;
    const gossip = new Map(agent.members().map((it) => [it.nodeId, it]));
    const stage = this.#departing ?? this.#arriving ?? this.#hearsay;
    const { alive = [], dead = [] } = stage?.presumed ?? {};
    const before = this.#presumed;
    // A lost peer stays dead after the settling. Otherwise it would count as unheard, and get its traffic back.
    const lost = [...dead, ...[...before.values()].filter((it) => !isPresumedAlive(it))];
    this.#presumed = new Map();
    for (const it of lost) if (!gossip.has(it.nodeId)) this.#presumed.set(it.nodeId, { ...it, state: "dead" });
    for (const it of alive) this.#presumed.set(it.nodeId, { ...it, state: "alive" });

    for (const [node, presumed] of new Map([...before, ...this.#presumed])) {
      const stateBy = (it: ReadonlyMap<string, Member>): Member["state"] | undefined =>
        isPresumedAlive(it.get(node)) ? "alive" : (gossip.get(node) ?? it.get(node))?.state;
      const [previous, state] = [stateBy(before), stateBy(this.#presumed)];
      if (state === previous || previous === undefined) continue;
      emit({ kind: "member", member: { ...(gossip.get(node) ?? presumed), state: state ?? "dead" }, previous });
    }
  }

  /** Tells the start that replaces the data whether this agent has acknowledged writes that nobody meant to revert. */
  #setMarked(isMarked: boolean): void {
    if (isMarked === this.#isMarked) return;
    this.#isMarked = isMarked;
    try {
      (isMarked ? markLeftBehind : unmarkLeftBehind)(this.#parts.dataDir.path);
    } catch (err) {
      this.#context?.log.warn({ err }, "cannot note whether this agent has missed a restore");
    }
  }
}

function isPresumedAlive(presumed: Member | undefined): boolean {
  return isUpFor("work", presumed?.state);
}

/** The error for a write that a restore forbids. */
export function awaitingTurnError(isLeftBehind: boolean): AppError {
  if (isLeftBehind) {
    return new AppError("not-ready", "the cluster was restored, but this agent has not switched to the restored data", {
      hint: "Write at another agent. `patina status` shows why this one has not switched.",
    });
  }
  return new AppError("not-ready", "the cluster is being restored, and its agents are restarting in turns", {
    hint: "Try again in a few seconds. Writes normally resume within three minutes.",
  });
}
