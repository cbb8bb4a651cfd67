/**
 * A link connects a router to a region, or a worker to the routers. Callers use it to subscribe to an app, or to fetch
 * an app once. `Part` is the type of one app's state.
 *
 * Of the agents at the other end, one is the primary, which sends the subscribed apps. If it disconnects, or stays
 * silent while another agent responds, the link fails over, and requests all apps again from the new primary.
 */
import type { Contact } from "@patina/endpoints";
import type { Cancel } from "../clock.ts";
import type { Answer, LinkReply, LinkRequest } from "../wire/messages.ts";
import { Interruption } from "./interruption.ts";
import { Mirror, type MirrorEntry, type SavedEntry } from "./mirror.ts";
import { NewerCache } from "./newer-cache.ts";
import type { LinkOptions } from "./options.ts";
import { Outages } from "./outages.ts";
import type { Peer } from "./peer.ts";
import { Peers } from "./peers.ts";
import { type Caller, type Round, Rounds } from "./rounds.ts";
import { Staleness } from "./staleness.ts";
import { HighWaterMark } from "./standing.ts";

const REPLACED = "a healthier agent has replaced it";

export class Link<Part> {
  readonly mirror: Mirror<Part>;
  readonly staleness = new Staleness();
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;
  readonly #rounds: Rounds<Part>;
  readonly #outages: Outages<Part>;
  readonly #newerCache: NewerCache<Part>;
  readonly #interruption = new Interruption();
  readonly #listeners = new Set<() => void>();
  /**
   * A primary that was replaced because it stopped responding. It may only have paused, so it stays connected until the
   * new primary has sent every app.
   */
  #formerPrimary: Peer<Part> | undefined;
  #cancelPing: Cancel | undefined;
  /** An idle link has neither subscriptions nor requests. It pings less often, or disconnects until `wake`. */
  #isIdle = true;
  #isClosed = false;
  /** When `#lookForBetterAgent` last pinged another agent, to compare it with the current one. */
  #comparedMs = -Infinity;
  #handover = { generation: 0, startMs: -Infinity };

  constructor(options: LinkOptions<Part>) {
    this.#options = options;
    // During a failover, the former primary still sends apps too, so a request to unsubscribe must go to both.
    const sendToBothPrimaries = (request: LinkRequest): void => {
      for (const peer of [this.#peers.primary, this.#formerPrimary]) peer?.send(request);
    };
    this.mirror = new Mirror({ ...options, sendToBothPrimaries, resumingMax: options.config.resumingMax });
    this.#peers = new Peers(options, {
      onReply: (peer, reply) => this.#onReply(peer, reply),
      onActivity: (peer) => (peer.heardMs = options.clock.monotonicMs()),
      onClosed: (peer, reason) => this.#onClosed(peer, reason),
    });
    this.#rounds = new Rounds(options, this.#peers, this.mirror, (round) => this.#onRoundExhausted(round));
    this.#outages = new Outages(options, this.#peers);
    this.#newerCache = new NewerCache(this.mirror, options.mark ?? new HighWaterMark());
  }

  // 1. Requests.

  /** `saved` is the app's cached state from before this process restarted, if there is one. */
  subscribe(app: string, wantsAllColumns: boolean, saved?: SavedEntry<Part>): void {
    if (this.mirror.isSubscribed(app, wantsAllColumns)) return;
    this.mirror.subscribe(app, wantsAllColumns, this.#options.clock.monotonicMs(), saved);
    this.wake();
    // Without a saved state, the caller has nothing to serve. If the agents have been refusing connections, ping them
    // now: they may be back, and another refusal takes no time. After the ping, notify the app's listeners, so that
    // they stop waiting if the ping has failed.
    if (saved === undefined && this.#outages.current?.kind === "refused")
      this.fetchOrPing(undefined, () => this.mirror.notify(app));
  }

  /**
   * Returns the time until which data from before a region's restore may still be served. A router may learn of the
   * restore before it has fetched the restored machines. The period starts with the first call for that generation.
   */
  handoverEndMs(generation: number): number {
    const { clock, config } = this.#options;
    if (generation > this.#handover.generation) this.#handover = { generation, startMs: clock.monotonicMs() };
    return this.#handover.startMs + config.handoverMs;
  }

  setSubscribedToAll(isAll: boolean): void {
    this.mirror.setSubscribedToAll(isAll);
    this.wake();
  }

  /** If the link is idle, pings an agent now, and connects first if necessary. */
  wake(): void {
    if (!this.#isIdle) return;
    this.#isIdle = false;
    this.#pingAfter(0);
  }

  /**
   * Fetches the app's current state, or without `app`, just pings. `done` is never called before this returns.
   * `wait` names a write that the agent must have received before it responds.
   */
  fetchOrPing(app: string | undefined, done: Caller<Part>["done"], wait?: string): void {
    this.wake();
    if (wait === undefined) this.#rounds.askInBatch({ app, done });
    else this.#rounds.askAfterWrite({ app, done }, wait);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPing?.();
    this.#disconnect();
    this.#rounds.close();
  }

  // 2. Status.

  /** Calls the listener when the other end's reachability or lag changes, or when all apps have arrived. */
  onStatusChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  #notifyStatusChange(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Returns the agents' addresses, in the order in which they would be asked. */
  agents(): string[] {
    return this.#peers.inOrder().map(({ api }) => api);
  }

  /** The agents at the other end: which one is the primary, and what it last reported. */
  get peers(): Readonly<Pick<Peers<Part>, "primary" | "hasFailed">> {
    return this.#peers;
  }

  /** The reason for the current outage, in which no agent responds. Undefined if there is no outage. */
  get failure(): string | undefined {
    return this.#outages.current?.reason;
  }

  /** While the agents are timing out, a request fails only slowly. If they refuse connections, it fails at once. */
  get isTimingOut(): boolean {
    return this.#outages.current?.kind === "timed-out";
  }

  /** The region's reachability: `lost` in a long outage, `returning` just after such an outage, or else undefined. */
  get contact(): Contact | undefined {
    return this.#outages.contactWatch?.verdict;
  }

  get unbrokenContactMs(): number {
    return this.#outages.contactWatch?.unbrokenContactMs(this.#options.clock.monotonicMs()) ?? 0;
  }

  /** Whether the region responds, but the responding agent reaches less than half of the region's agents. */
  get isMinority(): boolean {
    return this.#outages.contactWatch?.isMinority === true;
  }

  /** Unlike a stale primary, a primary that is still catching up with its cluster may lack even old rows. */
  get isPrimaryCatchingUp(): boolean {
    return this.#peers.primary?.isBehind === true;
  }

  /** Whether the routers' index may lack some of this region's apps, because the region is timing out or lagging. */
  get isIndexUnreliable(): boolean {
    const isPrimaryStale = this.staleness.sinceMs !== undefined;
    const reportsLaggingMember = this.#peers.primary?.isUneven === true;
    return this.isTimingOut || isPrimaryStale || reportsLaggingMember;
  }

  /** Whether the primary is responding and has caught up since it started, even if its data is stale now. */
  get isServing(): boolean {
    return this.#outages.current === undefined && this.#peers.primary?.isBehind === false;
  }

  /** Whether the primary is responding, has current data, and is not cut off from other agents. */
  get isCurrent(): boolean {
    const primary = this.#peers.primary;
    if (this.#outages.current !== undefined || primary === undefined) return false;
    const hasCurrentReplica = !primary.isBehind && !primary.isStale;
    const isWellConnected = primary.unreached === 0;
    return hasCurrentReplica && isWellConnected;
  }

  get excluded(): readonly string[] | undefined {
    return this.#peers.primary?.excluded;
  }

  /** The shortest measured round-trip time, or undefined if there is no measurement yet. */
  get rttMs(): number | undefined {
    return this.#peers.latency.shortestMs;
  }

  /** Whether the app's initial state may still arrive. */
  isAwaited({ part, failure, atMs }: Readonly<MirrorEntry<Part>>): boolean {
    if (part !== undefined || failure !== undefined) return false;
    if (this.#outages.current === undefined) return true;
    // While agents refuse connections, each newly requested app triggers another attempt to connect. If this app was
    // requested after the last refusal, its attempt is still running, and may succeed.
    return this.#outages.current.kind === "refused" && atMs > this.#outages.current.atMs;
  }

  /**
   * Returns why one app's changes have stopped arriving, or undefined. Unlike `staleness`, this concerns the link's
   * cache rather than the primary's replica. A failover gets `failAfterMs` to finish.
   */
  whyStale({ failure, staleSinceMs }: Readonly<MirrorEntry<Part>>, nowMs: number): string | undefined {
    const isOverdue = staleSinceMs !== undefined && nowMs - staleSinceMs > this.#options.config.failAfterMs;
    return this.failure ?? failure ?? (isOverdue ? "no agent has confirmed it yet" : undefined);
  }

  /** Records that this agent's own switch to restored data has closed a working connection to `api`. */
  noteInterruption(api: string, sinceMs: number): void {
    this.#interruption.begin(api, sinceMs);
  }

  /** When the connection to the primary closed, if a switch to restored data may be the cause, and the app is owed. */
  interruptedAtMs(app: string): number {
    return this.#interruption.sinceMsFor(this.mirror.get(app), this.#outages.current !== undefined);
  }

  // 3. Pings. Each response confirms that the mirror is current, and a missing response reveals a failed agent.

  #pingAfter(ms: number): void {
    this.#cancelPing?.();
    this.#cancelPing = this.#isClosed ? undefined : this.#options.clock.after(ms, () => this.#ping());
  }

  #ping(): void {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#doUpkeep(nowMs);
    this.#isIdle = !this.mirror.isInUse && this.#rounds.isEmpty;
    const pauseMs = this.#isIdle ? config.idlePingEveryMs : config.pingEveryMs;
    // Without an interval for idle pings, an idle link closes until it is needed again.
    if (pauseMs === undefined) return this.#disconnect();
    this.#pingAfter(pauseMs);
    // After a switch of agents, `recent` asks which apps have changed lately, so that these can be requested first.
    this.#rounds.ping(this.mirror.hasAppsLeftToRequest ? { recent: true } : {});
    this.#lookForBetterAgent(nowMs);
  }

  #doUpkeep(nowMs: number): void {
    this.#peers.disconnectSilent(nowMs);
    // Once the new primary has sent every app, the former one is no longer needed.
    if (this.mirror.hasResumed) this.#dropFormerPrimary();
    this.mirror.retryFailedApps(nowMs);
  }

  /**
   * Periodically pings another agent while the primary is isolated or stale. Such a primary still responds in time, so
   * normal requests would never find a better agent.
   */
  #lookForBetterAgent(nowMs: number): void {
    const { config } = this.#options;
    const { primary } = this.#peers;
    if (primary === undefined) return;
    const isDue = nowMs - Math.max(primary.flawedSinceMs, this.#comparedMs) >= config.compareEveryMs;
    if (!isDue || this.#peers.candidates().length < 2) return;
    this.#comparedMs = nowMs;
    this.#rounds.pingOtherThan(primary);
    const preferred = this.#options.preferred?.() ?? [];
    if (preferred.length > 0 && !preferred.includes(primary.api)) this.#rounds.pingAmong(preferred);
  }

  // 4. Replies. Any peer may respond to a request, and its response can make it the primary.

  #onReply(peer: Peer<Part>, reply: LinkReply<Part>): void {
    const nowMs = peer.heardMs; // When this reply arrived.
    if ("answered" in reply) return this.#onAnswer(peer, reply, nowMs);
    // Just after a switch, the former primary may still update the apps that the new one has not sent yet.
    if (peer === this.#formerPrimary && "app" in reply) return this.mirror.storeFromFormerPrimary(reply, nowMs);
    if (peer !== this.#peers.primary) return;
    if ("app" in reply) {
      this.#options.onUpdate?.();
      this.#newerCache.storeReply(reply, nowMs);
    } else if ("whole" in reply) {
      this.#newerCache.finishFullLoad();
      this.#notifyStatusChange();
    }
  }

  #onAnswer(peer: Peer<Part>, answer: Answer<Part>, nowMs: number): void {
    const requestId = answer.answered;
    const request = peer.removePendingRequest(requestId);
    if (request === undefined) return;

    // A peer with a lower generation still has the data from before a restore.
    const wanted = this.#options.generation?.() ?? 0;
    if (answer.generation < wanted) {
      const reason = `it answered from generation ${answer.generation}, which ${wanted} has replaced`;
      return this.#failPeer(peer, reason);
    }

    const round = this.#rounds.find(requestId); // Undefined if the round is over, as when another peer was faster.
    // A request can tell the peer to wait for a write before responding. Only the round records whether this request
    // did, so without the round, assume a wait.
    const mayHaveWaited = round === undefined || round.question.wait !== undefined;
    // A wait would inflate the measured latency. So would opening the connection, in which case `isTypical` is false.
    if (request.isTypical && !mayHaveWaited) this.#peers.latency.note(nowMs - request.sentMs);

    // A response also reports the known regions and the peer's own health, which may make it the better primary.
    if (answer.regions !== undefined) this.#options.onRegions?.(answer.regions);
    peer.noteStatus(answer, nowMs);
    // If iad-1 fails and iad-2 has missed the last minute's changes, a switch to iad-2 would bring back deleted
    // machines. The link's own pings therefore try iad-3 first. A lookup takes the response, since a client is waiting.
    if (
      round !== undefined &&
      peer !== this.#peers.primary &&
      this.#newerCache.isNewerThan(peer.api, answer, request.sentMs)
    ) {
      const isPing = round.callers.length === 0;
      if (isPing)
        return this.#rounds.keepAsFallback(round, { peer, answer, sentMs: request.sentMs }, "its replica is stale");
    } else if (peer === this.#peers.primary || this.#peers.shouldReplacePrimary(peer, nowMs)) {
      this.#acceptAsPrimary(peer, answer, request.sentMs);
    }

    if (round !== undefined) this.#rounds.deliverOrTryNextPeer(round, peer, answer, request.sentMs);
  }

  /** Makes or keeps the peer as the primary. Its response updates the ages of the cached apps, and ends any outage. */
  #acceptAsPrimary(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    if (peer !== this.#peers.primary) {
      this.#newerCache.dropDeferred();
      this.#switchTo(peer);
    }
    // After a switch, the apps that have changed in the last seconds are requested first.
    this.mirror.prioritize(answer.recent ?? []);
    this.mirror.recordPingResponse(sentMs, answer);
    const wasStaleSinceMs = this.staleness.sinceMs;
    const hasStalenessChanged = this.staleness.update(sentMs, answer);
    if (hasStalenessChanged && wasStaleSinceMs !== undefined) this.mirror.noteStalenessEnded(wasStaleSinceMs);
    const hasReachabilityChanged = this.#outages.noteResponse();
    this.#newerCache.onPrimaryAnswer(peer.api, answer, sentMs);
    if (hasStalenessChanged || hasReachabilityChanged) this.#notifyStatusChange();
  }

  /** Ends a round that got no good response. */
  #onRoundExhausted(round: Round<Part>): void {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    const kind = this.#outages.failureKindOf(round);
    for (const peer of [...round.awaited]) {
      peer.failedMs = nowMs;
      round.giveUpOn(peer, `no answer within ${config.askTimeoutMs} ms`);
    }
    // Nothing better has arrived. If the primary has stopped responding, this peer replaces it despite its flaws.
    if (round.secondBest !== undefined) {
      const { peer, answer, sentMs } = round.secondBest;
      if (peer.isOpen && !this.#peers.isPrimaryResponsive(nowMs, config.leaveAfterMs))
        this.#acceptAsPrimary(peer, answer, sentMs);
      return this.#rounds.deliver(round, peer, answer);
    }
    const reason = round.reasons.join("; ") || "no agent address is known for it";
    const hasStatusChanged = this.#outages.noteFailure({ reason, atMs: nowMs, kind });
    if (hasStatusChanged) this.#notifyStatusChange();
    this.#rounds.fail(round, reason);
  }

  // 5. Failing over.

  #switchTo(peer: Peer<Part>): void {
    const outgoing = this.#peers.primary;
    // `isUnlisted` is kept up to date only for the primary, so clear any value that is left from the last time that
    // this peer was the primary.
    peer.isUnlisted = false;
    const isSwitchingBack = peer === this.#formerPrimary;
    if (isSwitchingBack) this.#formerPrimary = undefined;
    this.#setPrimary(peer);
    if (outgoing !== undefined) this.#disconnectOrKeep(outgoing);
    // The mirror requests its apps from the new primary in batches. The reply to a ping names the recently changed
    // apps, so an early ping lets the mirror request those apps first.
    if (this.mirror.hasAppsLeftToRequest) this.#pingAfter(0);
  }

  /** Disconnects the outgoing primary if it has a known flaw or is still loading. Otherwise, keeps it connected. */
  #disconnectOrKeep(outgoing: Peer<Part>): void {
    if (outgoing.isBehind) return this.#failPeer(outgoing, "it has not caught up");
    // An agent that has caught up can still have flaws, such as a lagging replica, or a region that it cannot reach.
    if (outgoing.problemScore !== 0) return this.#failPeer(outgoing, REPLACED);
    // If the link switched back to a loading peer, it would repeat the request for all apps, and would mistake the end
    // of the first answer for the end of the second.
    if (outgoing.isLoading) return this.#failPeer(outgoing, REPLACED);

    this.#dropFormerPrimary(); // Only one former primary is kept.
    this.#formerPrimary = outgoing;
    outgoing.failedMs = this.#options.clock.monotonicMs(); // The peer that failed most recently is tried last.
  }

  #setPrimary(peer: Peer<Part> | undefined): void {
    if (this.#peers.primary !== undefined) this.mirror.detach();
    this.#peers.primary = peer;
    if (peer !== undefined) this.mirror.attach((request) => peer.send(request));
  }

  #onClosed(peer: Peer<Part>, reason: string): void {
    const isInterruption = peer === this.#peers.primary && this.#outages.current === undefined;
    if (isInterruption) this.#interruption.begin(peer.api, this.#options.clock.monotonicMs());
    const hasStopped = !isInterruption && this.#interruption.endIfAt(peer.api);
    this.#failPeer(peer, reason);
    if (hasStopped) this.#notifyStatusChange();
  }

  /** Disconnects a peer, and retries its requests at other peers. */
  #failPeer(peer: Peer<Part>, reason: string): void {
    peer.fail(reason, this.#options.clock.monotonicMs());
    if (peer === this.#formerPrimary) this.#formerPrimary = undefined;
    if (peer === this.#peers.primary) {
      this.#setPrimary(undefined);
      this.#pingAfter(0);
    }
    this.#rounds.retryWithout(peer, reason);
  }

  /** Disconnects the former primary, which ends its subscriptions. */
  #dropFormerPrimary(): void {
    if (this.#formerPrimary !== undefined) this.#failPeer(this.#formerPrimary, REPLACED);
    this.#formerPrimary = undefined;
  }

  #disconnect(): void {
    this.#peers.disconnectAll();
    this.#setPrimary(undefined);
    this.#formerPrimary = undefined;
    this.#outages.current = undefined;
  }
}
