/**
 * A link connects a router to a region, or a worker to the routers, and fails over between the agents at the other end.
 * One of these agents, the primary, sends the subscribed apps, which the link caches in its `mirror`. Each request (a
 * `Round`) goes to the primary first, and also to another agent if the response is late. The link judges the agents'
 * health only by these responses, so a failure that one caller runs into spares all later callers.
 *
 *   no primary ──an agent responds──► primary ──closed, or unresponsive while another responds──► the next primary
 *        └──a request gets no response at all──► failed, until any agent responds
 */
import type { Contact } from "@patina/endpoints";
import type { Cancel } from "../clock.js";
import { ContactWatch } from "./contact.js";
import { Latency } from "./latency.js";
import type { Answer, Connect, LinkReply, LinkRequest } from "../wire/messages.js";
import { type MirrorEntry, type SavedEntry, Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import { Peer, type PeerEvents } from "./peer.js";
import { Staleness } from "./staleness.js";
import { type Caller, Round, type AskResult, resultsOf } from "./round.js";

/** The fraction of a request's deadline that an agent may spend waiting for a write. */
const WAIT_SHARE = 0.8;
const SILENT = "it does not answer";
const REPLACED = "a healthier agent has replaced it";

export class Link<Part> {
  readonly mirror: Mirror<Part>;
  readonly #options: LinkOptions<Part>;
  readonly #peers = new Map<string, Peer<Part>>();
  readonly #rounds = new Map<number, Round<Part>>();
  readonly #latency = new Latency();
  readonly staleness = new Staleness();
  /** Decides whether the region is lost. Only a router's link to a region has it. */
  readonly #contact: ContactWatch | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #events: PeerEvents<Part> = {
    onReply: (peer, reply) => this.#onReply(peer, reply),
    onActivity: (peer) => (peer.heardMs = this.#options.clock.monotonicMs()),
    onClosed: (peer, reason) => this.#fail(peer, reason),
  };
  readonly #connect: Connect<Part> = (api, events) => {
    const channel = this.#options.connect(api, events);
    channel.send({ columns: [...this.#options.columns] });
    return channel;
  };
  #primary: Peer<Part> | undefined;
  /**
   * The previous primary, which stopped responding. It may only have paused, so it stays connected until its successor
   * has sent every app.
   */
  #former: Peer<Part> | undefined;
  /** The callers that will share the next request. */
  #callers: Caller<Part>[] = [];
  #lastRequestNumber = 0;
  #cancelPing: Cancel | undefined;
  #isIdle = true;
  #isClosed = false;
  #failure: string | undefined;
  #failedMs = -Infinity;
  #comparedMs = -Infinity;
  #isSilent = false;
  /** The newest generation passed to `handoverEndMs`, and when it was first passed. */
  #newest = { generation: 0, sinceMs: -Infinity };

  constructor(options: LinkOptions<Part>) {
    this.#options = options;
    this.#contact = options.isRegionSilent === undefined ? undefined : new ContactWatch(options.config);
    const tellAll = (request: LinkRequest): void => [this.#primary, this.#former].forEach((it) => it?.send(request));
    this.mirror = new Mirror({ ...options, tellAll, resumingMax: options.config.resumingMax });
  }

  /** Why no agent is responding. Undefined while one is, and before the first request. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /**
   * The link has failed through timeouts rather than refused connections, so a request would take its whole deadline.
   */
  get isSilent(): boolean {
    return this.#failure !== undefined && this.#isSilent;
  }

  /** Undefined while its region counts as live. */
  get contact(): Contact | undefined {
    return this.#contact?.verdict;
  }

  /** How long contact with the region has been unbroken. */
  get heardForMs(): number {
    return this.#contact?.heardForMs(this.#options.clock.monotonicMs()) ?? 0;
  }

  get isMinority(): boolean {
    return this.#contact?.isMinority === true;
  }

  /** The primary has not caught up with its cluster, and no other agent responds. */
  get isBehind(): boolean {
    return this.#primary?.isBehind === true;
  }

  /** The region's entries in the index may be outdated, even if its heartbeats are fresh. */
  get isIndexUnreliable(): boolean {
    return this.isSilent || this.staleness.sinceMs !== undefined || this.#primary?.isUneven === true;
  }

  /** The primary is responding, and reports that it lacks nothing. */
  get isCurrent(): boolean {
    const primary = this.#primary;
    return this.#failure === undefined && primary?.isBehind === false && !primary.isStale && primary.unreached === 0;
  }

  /** See `AgentStatus.excluded`. Undefined until a primary has reported it. */
  get excluded(): readonly string[] | undefined {
    return this.#primary?.excluded;
  }

  /** Undefined before the first answer. */
  get rttMs(): number | undefined {
    return this.#latency.shortestMs;
  }

  /** Calls the listener when the link fails or recovers, when its `contact` or `staleness` changes, and when all apps have arrived. */
  onStatusChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** The agents, the most promising first. */
  agents(): string[] {
    return this.#inOrder().map(({ api }) => api);
  }

  /**
   * Subscribes to the app, unless it is already subscribed in this format. `kept` is a state that an earlier process
   * saved.
   */
  follow(app: string, wantsRows: boolean, kept?: SavedEntry<Part>): void {
    if (this.mirror.follows(app, wantsRows)) return;
    this.mirror.follow(app, wantsRows, this.#options.clock.monotonicMs(), kept);
    this.wake();
    // Retry a failed link at once: the agents may be back, and a refused connection takes no time.
    if (kept === undefined && this.#failure !== undefined && !this.#isSilent)
      this.ask(undefined, () => this.mirror.notify(app));
  }

  /** Whether the app's initial state may still arrive. */
  isAwaited({ part, failure, atMs }: Readonly<MirrorEntry<Part>>): boolean {
    // After refused connections, an app that was requested since the failure still has the chance of a retry.
    const mayAnswer = this.#failure === undefined || (!this.#isSilent && atMs > this.#failedMs);
    return part === undefined && failure === undefined && mayAnswer;
  }

  /** Why the app's changes are not arriving. Undefined while they are, and during a short switch to another agent. */
  whyStale({ failure, staleSinceMs }: Readonly<MirrorEntry<Part>>, nowMs: number): string | undefined {
    const isOverdue = staleSinceMs !== undefined && nowMs - staleSinceMs > this.#options.config.failAfterMs;
    return this.#failure ?? failure ?? (isOverdue ? "no agent has confirmed it yet" : undefined);
  }

  /**
   * After a restore, the time until which data from earlier generations may still be served. The first call with a new
   * generation starts this period.
   */
  handoverEndMs(generation: number): number {
    const { clock, config } = this.#options;
    if (generation > this.#newest.generation) this.#newest = { generation, sinceMs: clock.monotonicMs() };
    return this.#newest.sinceMs + config.handoverMs;
  }

  followAll(isAll: boolean): void {
    this.mirror.followAll(isAll);
    this.wake();
  }

  /** Connects an idle link, or checks its agent. */
  wake(): void {
    if (!this.#isIdle) return;
    this.#isIdle = false;
    this.#pingAfter(0);
  }

  /**
   * Gets the app's state as it is now. Without `app`, it only finds out which agent responds. `wait` names a write that
   * the agent must have first, and gives the caller a request of its own. `done` is never called before this returns.
   */
  ask(app: string | undefined, done: Caller<Part>["done"], wait?: string): void {
    const { clock, config } = this.#options;
    this.wake();
    if (wait !== undefined) {
      const waiting = { wait, wait_ms: Math.floor(config.askTimeoutMs * WAIT_SHARE) };
      clock.after(0, () => this.#begin(new Round(++this.#lastRequestNumber, [{ app, done }], waiting)));
    } else if (this.#callers.push({ app, done }) === 1) clock.after(0, () => this.#askCallers());
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPing?.();
    this.#disconnect();
    for (const round of this.#rounds.values()) this.#end(round, () => ({ failure: "this agent is stopping" }));
  }

  #askCallers(): void {
    const { askAppsMax } = this.#options.config;
    const callers = this.#callers.splice(0);
    for (let at = 0; at < callers.length; at += askAppsMax)
      this.#begin(new Round(++this.#lastRequestNumber, callers.slice(at, at + askAppsMax)));
  }

  #pingAfter(ms: number): void {
    this.#cancelPing?.();
    this.#cancelPing = this.#isClosed ? undefined : this.#options.clock.after(ms, () => this.#ping());
  }

  #ping(): void {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const peer of this.#peers.values()) {
      const isDead = peer.unansweredForMs(nowMs) > config.closeAfterMs && nowMs - peer.heardMs > config.closeAfterMs;
      if (isDead) this.#fail(peer, SILENT);
    }
    // Once the new primary has sent every app, the former one is no longer needed.
    if (this.mirror.hasResumed) this.#setFormer(undefined);
    this.mirror.retry(nowMs);
    this.#isIdle = !this.mirror.isInUse && this.#rounds.size === 0 && this.#callers.length === 0;
    const pauseMs = this.#isIdle ? config.idlePingEveryMs : config.pingEveryMs;
    // Without an interval for idle pings, an idle link closes until it is needed again.
    if (pauseMs === undefined) return this.#disconnect();
    this.#pingAfter(pauseMs);
    // After a switch, `recent` asks which apps have changed lately, so that these can be requested first.
    this.#begin(new Round(++this.#lastRequestNumber, [], this.mirror.isResuming ? { recent: true } : {}));
    this.#compare(nowMs);
  }

  /**
   * Periodically asks another agent while the primary is isolated or stale. Such a primary still responds in time, so
   * normal requests would never find a better agent.
   */
  #compare(nowMs: number): void {
    const primary = this.#primary;
    if (primary === undefined) return;
    // `flawedSinceMs` is Infinity for a healthy primary, so no comparison is ever due.
    const isDue = nowMs - Math.max(primary.flawedSinceMs, this.#comparedMs) >= this.#options.config.compareEveryMs;
    if (!isDue || this.#candidates().length < 2) return;
    this.#comparedMs = nowMs;
    const round = new Round<Part>(++this.#lastRequestNumber, []);
    // Marking the primary as tried sends the request to another agent.
    round.tried.add(primary);
    this.#begin(round);
  }

  #disconnect(): void {
    for (const peer of this.#peers.values()) peer.close();
    this.#setPrimary(undefined);
    this.#former = undefined;
    this.#failure = undefined;
  }

  #begin(round: Round<Part>): void {
    const { clock, config } = this.#options;
    if (this.#isClosed) return this.#end(round, () => ({ failure: "this agent is stopping" }));
    this.#leaveUnlisted();
    this.#rounds.set(round.question.ask, round);
    // A thread that was blocked runs its timers first, although the answer may have arrived.
    round.cancelDeadline = clock.after(config.askTimeoutMs, () => clock.after(0, () => this.#giveUp(round)));
    this.#askNext(round);
  }

  /**
   * Drops the agents that their cluster no longer lists, because they may be isolated from it. A region's primary stays
   * until a better agent responds. The two halves of a split region take turns at listing their own agents, and
   * endpoint lists would otherwise flip between them.
   */
  #leaveUnlisted(): void {
    const listed = this.#candidates();
    for (const [api, peer] of this.#peers) {
      if (listed.includes(api)) continue;
      this.#peers.delete(api);
      this.#fail(peer, "its cluster no longer names it");
    }
  }

  /** The agents that may be asked. A link to a region includes its primary even if unlisted, and updates that flag. */
  #candidates(): readonly string[] {
    const listed = this.#options.agents();
    if (this.#primary === undefined || this.#contact === undefined) return listed;
    this.#primary.isUnlisted = !listed.includes(this.#primary.api);
    return this.#primary.isUnlisted ? [this.#primary.api, ...listed] : listed;
  }

  /** The primary first, and then the agents whose last failure was longest ago. */
  #inOrder(): Peer<Part>[] {
    const peers = this.#candidates().map((api) => {
      const peer = this.#peers.get(api) ?? new Peer<Part>(api);
      this.#peers.set(api, peer);
      return peer;
    });
    const first = (peer: Peer<Part>): number => Number(peer === this.#primary);
    // Two agents that have never failed both have -Infinity, and `|| 0` turns the resulting NaN into a tie.
    return peers.sort((a, b) => first(b) - first(a) || Math.sign(a.failedMs - b.failedMs) || 0);
  }

  /** Sends the request to one more agent. It gives up if none is left to try, and none may still respond. */
  #askNext(round: Round<Part>): void {
    const { clock, config, mayHedge } = this.#options;
    const nowMs = clock.monotonicMs();
    const untried = round.tried.size < config.attemptsMax ? this.#inOrder().filter((it) => !round.tried.has(it)) : [];
    const peer = untried.find((it) => it.mayBeAsked(nowMs, round.callers.length > 0, config));
    if (peer === undefined) {
      if (round.open.size > 0) return;
      round.reasons.push(...untried.slice(0, config.attemptsMax).map(({ api, failure }) => `${api}: ${failure}`));
      return this.#giveUp(round);
    }
    const hedgeMs = this.#latency.hedgeMs(config);
    // If this agent is already overdue with an earlier request, the next agent is asked without waiting.
    const isLate = peer.unansweredForMs(nowMs) > hedgeMs && nowMs - peer.heardMs > hedgeMs;
    round.tried.add(peer);
    round.open.add(peer);
    peer.open(this.#connect, this.#events);
    peer.ask(round.question, nowMs);
    round.cancelHedge?.();
    // Even with hedging switched off, the link's own pings are hedged, so that it still detects an unresponsive agent.
    if (round.callers.length > 0 && mayHedge?.() === false) return;
    round.cancelHedge = clock.after(isLate ? 0 : hedgeMs, () => this.#askNext(round));
  }

  #onReply(peer: Peer<Part>, reply: LinkReply<Part>): void {
    // `onActivity` has just set `heardMs` to the current time.
    const nowMs = peer.heardMs;
    if ("answered" in reply) return this.#onAnswer(peer, reply, nowMs);
    if (peer === this.#former && "app" in reply) return this.mirror.takeFromFormer(reply, nowMs);
    if (peer !== this.#primary) return;
    if ("app" in reply) {
      this.#options.onUpdate?.();
      this.mirror.take(reply, nowMs);
    } else if ("whole" in reply) {
      this.mirror.takeWhole();
      this.#notify();
    }
  }

  #onAnswer(peer: Peer<Part>, answer: Answer<Part>, nowMs: number): void {
    const request = peer.takeAnswered(answer.answered);
    if (request === undefined) return;
    const wanted = this.#options.generation?.() ?? 0;
    if (answer.generation < wanted) {
      return this.#fail(peer, `it answered from generation ${answer.generation}, which ${wanted} has replaced`);
    }
    const round = this.#rounds.get(answer.answered);
    // A request that waited for a write says nothing about the round-trip time, and a finished round may have been one.
    if (request.isTypical && round !== undefined && round.question.wait === undefined)
      this.#latency.note(nowMs - request.sentMs);
    if (answer.regions !== undefined) this.#options.onRegions?.(answer.regions);
    peer.noteStatus(answer, nowMs);
    if (peer === this.#primary || this.#isBetter(peer, nowMs)) this.#acceptAsPrimary(peer, answer, request.sentMs);
    if (round?.open.has(peer) !== true) return;
    if (answer.failure === undefined && !peer.isBehind) return this.#deliver(round, peer, answer);
    // The response of an agent that has not caught up is kept, in case no better one arrives.
    if (answer.failure === undefined) round.secondBest ??= { peer, answer, sentMs: request.sentMs };
    round.giveUpOn(peer, answer.failure ?? "it has not caught up");
    this.#askNext(round);
  }

  /** Whether this agent, which has just answered, should replace the primary. */
  #isBetter(peer: Peer<Part>, nowMs: number): boolean {
    const primary = this.#primary;
    const { leaveAfterMs, compareEveryMs } = this.#options.config;
    if (peer.isBehind) return false;
    if (primary === undefined || primary.isBehind || !this.#isPrimaryResponsive(nowMs, leaveAfterMs)) return true;
    return peer.flaws < primary.flaws && nowMs - primary.flawedSinceMs >= compareEveryMs;
  }

  /**
   * Whether there is a primary that has no unanswered request, or has sent something within this time plus a round
   * trip.
   */
  #isPrimaryResponsive(nowMs: number, withinMs: number): boolean {
    const primary = this.#primary;
    if (primary === undefined) return false;
    const patienceMs = withinMs + (this.rttMs ?? 0);
    // An idle link receives nothing for seconds, so the silence counts from the oldest unanswered request.
    const sinceLastByteMs = nowMs - primary.heardMs;
    const silentMs = Math.min(sinceLastByteMs, primary.unansweredForMs(nowMs) + this.#options.config.pingEveryMs);
    return silentMs <= patienceMs;
  }

  #acceptAsPrimary(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    if (peer !== this.#primary) this.#switchTo(peer);
    this.mirror.prioritize(answer.recent ?? []);
    this.mirror.confirm(sentMs, answer);
    const hasChanged = this.staleness.take(sentMs, answer) || this.#failure !== undefined;
    this.#failure = undefined;
    if (this.#updateContact() || hasChanged) this.#notify();
  }

  #switchTo(peer: Peer<Part>): void {
    const previous = this.#primary;
    peer.isUnlisted = false;
    if (peer === this.#former) this.#former = undefined;
    this.#setPrimary(peer);
    // Do not keep an agent that is still sending all apps. If the link switched back to it, the end of that load would
    // be mistaken for the end of the next one.
    if (previous?.isBehind === false && previous.flaws === 0 && !previous.isLoading) this.#setFormer(previous);
    else if (previous !== undefined) this.#fail(previous, previous.isBehind ? "it has not caught up" : REPLACED);
    if (this.mirror.isResuming) this.#pingAfter(0);
  }

  /** Replaces the former primary. The old one is disconnected, which ends its subscriptions. */
  #setFormer(peer: Peer<Part> | undefined): void {
    if (this.#former !== undefined) this.#fail(this.#former, REPLACED);
    this.#former = peer;
    if (peer !== undefined) peer.failedMs = this.#options.clock.monotonicMs();
  }

  /** Returns whether the region's contact state has changed. */
  #updateContact(): boolean {
    const { contact, isMinority } = this;
    const { clock, config } = this.#options;
    // If an agent responds but cannot represent its region, the trouble is there and not at this router.
    const isRegionAtFault = (): boolean => this.#failure === undefined || this.#options.isRegionSilent?.() === true;
    if (this.#failure === undefined && this.#primary?.speaksForRegion === true)
      this.#contact?.noteContact(clock.monotonicMs(), this.#primary.hasRollCall);
    else this.#contact?.noteNoContact(clock.monotonicMs(), this.isSilent ? config.failAfterMs : 0, isRegionAtFault);
    return this.contact !== contact || this.isMinority !== isMinority;
  }

  #setPrimary(peer: Peer<Part> | undefined): void {
    if (this.#primary !== undefined) this.mirror.detach();
    this.#primary = peer;
    if (peer !== undefined) this.mirror.attach((request) => peer.send(request));
  }

  #fail(peer: Peer<Part>, reason: string): void {
    peer.fail(reason, this.#options.clock.monotonicMs());
    if (peer === this.#former) this.#former = undefined;
    if (peer === this.#primary) {
      this.#setPrimary(undefined);
      this.#pingAfter(0);
    }
    for (const round of [...this.#rounds.values()]) if (round.giveUpOn(peer, reason)) this.#askNext(round);
  }

  #deliver(round: Round<Part>, peer: Peer<Part>, answer: Answer<Part>): void {
    this.#end(round, resultsOf(peer.api, answer, peer === this.#primary ? this.mirror : undefined));
  }

  /** Ends a round that got no good response. The link itself fails only if its primary is unresponsive too. */
  #giveUp(round: Round<Part>): void {
    if (!this.#rounds.has(round.question.ask)) return;
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    // `isLate` means that the round timed out, rather than being refused: an agent has yet to respond, or all
    // connections were closed for their silence.
    const isLate = round.open.size > 0 || (this.isSilent && [...round.tried].every((it) => it.failure === SILENT));
    for (const peer of [...round.open]) {
      peer.failedMs = nowMs;
      round.giveUpOn(peer, `no answer within ${config.askTimeoutMs} ms`);
    }
    if (round.secondBest !== undefined) {
      const { peer, answer, sentMs } = round.secondBest;
      if (peer.isOpen && !this.#isPrimaryResponsive(nowMs, config.leaveAfterMs))
        this.#acceptAsPrimary(peer, answer, sentMs);
      return this.#deliver(round, peer, answer);
    }
    const failure = round.reasons.join("; ") || "no agent address is known for it";
    const wasWorking = this.#failure === undefined;
    if (!this.#isPrimaryResponsive(nowMs, config.failAfterMs)) {
      this.#failure = failure;
      this.#failedMs = nowMs;
      this.#isSilent = isLate;
    }
    if (this.#failure !== undefined && (this.#updateContact() || wasWorking)) this.#notify();
    this.#end(round, () => ({ failure }));
  }

  #end(round: Round<Part>, resultFor: (app: string | undefined) => AskResult<Part>): void {
    this.#rounds.delete(round.question.ask);
    round.stopTimers();
    round.open.clear();
    for (const { app, done } of round.callers) done(resultFor(app));
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
