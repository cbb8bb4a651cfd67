/**
 * A link connects a router to a region, or a worker to the routers, and fails over between the agents ("peers") at the
 * other end. One peer, the primary, sends the subscribed apps, which the link caches in its `mirror`. `Part` is the
 * type of one app's state.
 *
 * `Pinger` and callers start requests. A "round" is one request, tried at one peer after another. This file judges the
 * peers' health only by the outcomes of rounds, so a failure that one caller runs into spares all later callers.
 *
 *   no primary ──an agent responds──► primary ──closed, or unresponsive while another responds──► the next primary
 *        └──a request gets no response at all──► failed, until any agent responds
 *
 * For example, if the primary iad-1 freezes, the pings also go to iad-2. After `leaveAfterMs`, a response of iad-2
 * makes it the primary, and the mirror requests all apps from it again.
 */
import type { Contact } from "@patina/endpoints";
import type { Answer, LinkReply, LinkRequest } from "../wire/messages.js";
import { ContactWatch } from "./contact.js";
import { Failover } from "./failover.js";
import { Handover } from "./handover.js";
import { type MirrorEntry, type SavedEntry, Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Peer } from "./peer.js";
import { Peers, SILENT } from "./peers.js";
import { Pinger } from "./pinger.js";
import type { Caller, Round } from "./round.js";
import { Rounds } from "./rounds.js";
import { Staleness } from "./staleness.js";

/** The last failed request of a link on which no agent is responding. */
interface Outage {
  readonly reason: string;
  readonly atMs: number;
  readonly kind: "timed-out" | "refused";
}

export class Link<Part> {
  readonly mirror: Mirror<Part>;
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;
  readonly #rounds: Rounds<Part>;
  readonly #pinger: Pinger<Part>;
  readonly #failover: Failover<Part>;
  /** How far the primary says that its replica lags behind its own cluster. */
  readonly staleness = new Staleness();
  /** Decides whether the region is lost. Only a router's link to a region has it. */
  readonly #contactWatch: ContactWatch | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #handover = new Handover();
  #outage: Outage | undefined;

  constructor(options: LinkOptions<Part>) {
    this.#options = options;
    this.#contactWatch = options.isRegionSilent === undefined ? undefined : new ContactWatch(options.config);
    // During a failover, the mirror's requests go to both the former primary and the new one.
    const tellAll = (request: LinkRequest): void => this.#failover.sendToBothPrimaries(request);
    this.mirror = new Mirror({ ...options, tellAll, resumingMax: options.config.resumingMax });
    this.#peers = new Peers(options, {
      onReply: (peer, reply) => this.#onReply(peer, reply),
      onActivity: (peer) => (peer.heardMs = this.#options.clock.monotonicMs()),
      onClosed: (peer, reason) => this.#failover.failPeer(peer, reason),
    });
    this.#rounds = new Rounds(options, this.#peers, this.mirror, (round) => this.#onRoundExhausted(round));
    const components = { clock: options.clock, mirror: this.mirror, peers: this.#peers, rounds: this.#rounds };
    this.#pinger = new Pinger({
      ...components,
      config: options.config,
      beforePing: (nowMs) => this.#doUpkeep(nowMs),
      disconnect: () => this.#disconnect(),
    });
    this.#failover = new Failover({ ...components, pinger: this.#pinger });
  }

  get #primary(): Peer<Part> | undefined {
    return this.#peers.primary;
  }

  /** Why no agent is responding. Undefined while one is, and before the first request. */
  get failure(): string | undefined {
    return this.#outage?.reason;
  }

  /**
   * The link has failed through timeouts rather than refused connections, so a request would take its whole deadline.
   */
  get isSilent(): boolean {
    return this.#outage?.kind === "timed-out";
  }

  /** `lost` after a long outage, `returning` for a while after that, and undefined while the region counts as live. */
  get contact(): Contact | undefined {
    return this.#contactWatch?.verdict;
  }

  /** How long contact with the region has been unbroken. */
  get heardForMs(): number {
    return this.#contactWatch?.heardForMs(this.#options.clock.monotonicMs()) ?? 0;
  }

  /** The region is live, but only a minority of its agents is left. */
  get isMinority(): boolean {
    return this.#contactWatch?.isMinority === true;
  }

  /** The primary has not caught up with its cluster, and no other agent responds. */
  get isBehind(): boolean {
    return this.#primary?.isBehind === true;
  }

  /** The routers' index of this region's apps may be outdated, even if the region's heartbeats are fresh. */
  get isIndexUnreliable(): boolean {
    const isPrimaryLagging = this.staleness.sinceMs !== undefined;
    const reportsLaggingMember = this.#primary?.isUneven === true;
    return this.isSilent || isPrimaryLagging || reportsLaggingMember;
  }

  /** The primary is responding, and reports that it lacks nothing. */
  get isCurrent(): boolean {
    const primary = this.#primary;
    if (this.#outage !== undefined || primary === undefined) return false;
    const hasCurrentReplica = !primary.isBehind && !primary.isStale;
    // A router must reach every region, and a worker at least half of its own region.
    const isWellConnected = primary.unreached === 0;
    return hasCurrentReplica && isWellConnected;
  }

  /** The workers that were most recently drained or removed. Undefined until a primary has reported them. */
  get excluded(): readonly string[] | undefined {
    return this.#primary?.excluded;
  }

  /** Undefined before the first answer. */
  get rttMs(): number | undefined {
    return this.#peers.latency.shortestMs;
  }

  /** Calls the listener when `failure` comes or goes, `contact` or `staleness` changes, or all apps have arrived. */
  onStatusChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** The agents, the most promising first. */
  agents(): string[] {
    return this.#peers.inOrder().map(({ api }) => api);
  }

  /** Subscribes to the app, unless it is already subscribed in this format. `saved` comes from an earlier process. */
  follow(app: string, wantsRows: boolean, saved?: SavedEntry<Part>): void {
    if (this.mirror.follows(app, wantsRows)) return;
    this.mirror.follow(app, wantsRows, this.#options.clock.monotonicMs(), saved);
    this.wake();
    // Retry a failed link at once: the agents may be back, and a refused connection takes no time.
    if (saved === undefined && this.#outage?.kind === "refused") this.ask(undefined, () => this.mirror.notify(app));
  }

  /** Whether the app's initial state may still arrive. */
  isAwaited({ part, failure, atMs }: Readonly<MirrorEntry<Part>>): boolean {
    if (part !== undefined || failure !== undefined) return false;
    if (this.#outage === undefined) return true;
    // After refused connections, an app that was requested since the failure still has the chance of a retry.
    return this.#outage.kind === "refused" && atMs > this.#outage.atMs;
  }

  /** Why the app's changes are not arriving. Undefined while they are, and during a short switch to another agent. */
  whyStale({ failure, staleSinceMs }: Readonly<MirrorEntry<Part>>, nowMs: number): string | undefined {
    const isOverdue = staleSinceMs !== undefined && nowMs - staleSinceMs > this.#options.config.failAfterMs;
    return this.failure ?? failure ?? (isOverdue ? "no agent has confirmed it yet" : undefined);
  }

  /**
   * A region's `generation` is a number that rises when the region is restored from a backup. Returns the time until
   * which data from before the restore may still be served. The first call with a new generation starts this period.
   */
  handoverEndMs(generation: number): number {
    const { clock, config } = this.#options;
    return this.#handover.startMs(generation, clock) + config.handoverMs;
  }

  followAll(isAll: boolean): void {
    this.mirror.followAll(isAll);
    this.wake();
  }

  /** Connects an idle link, or checks its agent. */
  wake(): void {
    this.#pinger.wake();
  }

  /**
   * Gets the app's state as it is now. Without `app`, it only finds out which agent responds. `wait` names a write that
   * the agent must have first, and gives the caller a request of its own. `done` is never called before this returns.
   */
  ask(app: string | undefined, done: Caller<Part>["done"], wait?: string): void {
    this.wake();
    if (wait === undefined) this.#rounds.askInBatch({ app, done });
    else this.#rounds.askAfterWrite({ app, done }, wait);
  }

  close(): void {
    this.#pinger.close();
    this.#disconnect();
    this.#rounds.close();
  }

  #doUpkeep(nowMs: number): void {
    this.#peers.disconnectSilent(nowMs);
    // Once the new primary has sent every app, the former one is no longer needed.
    if (this.mirror.hasResumed) this.#failover.dropFormerPrimary();
    this.mirror.retry(nowMs);
  }

  #disconnect(): void {
    this.#failover.disconnectAll();
    this.#outage = undefined;
  }

  /** A reply is a response to a request (`answered`), an app's state (`app`), or the end of all apps (`whole`). */
  #onReply(peer: Peer<Part>, reply: LinkReply<Part>): void {
    // `onActivity` has just set `heardMs` to the current time.
    const nowMs = peer.heardMs;
    if ("answered" in reply) return this.#onAnswer(peer, reply, nowMs);
    // Just after a switch, the former primary may still update the apps that the new one has not sent yet.
    if (this.#failover.isFormerPrimary(peer) && "app" in reply) return this.mirror.takeFromFormer(reply, nowMs);
    if (peer !== this.#primary) return;
    if ("app" in reply) {
      this.#options.onUpdate?.();
      this.mirror.take(reply, nowMs);
    } else if ("whole" in reply) {
      this.mirror.takeWhole();
      this.#notifyStatusChange();
    }
  }

  #onAnswer(peer: Peer<Part>, answer: Answer<Part>, nowMs: number): void {
    const requestId = answer.answered;
    const request = peer.takeAnswered(requestId);
    if (request === undefined) return;
    // Reject an agent that still has the data from before its region was restored.
    const wanted = this.#options.generation?.() ?? 0;
    if (answer.generation < wanted) {
      const reason = `it answered from generation ${answer.generation}, which ${wanted} has replaced`;
      return this.#failover.failPeer(peer, reason);
    }
    const round = this.#rounds.find(requestId);
    // Sample the round-trip time, unless it includes the connection's handshakes (not `isTypical`) or a wait for a
    // write. If the round has already finished, there is no telling whether it waited.
    const mayHaveWaited = round === undefined || round.question.wait !== undefined;
    if (request.isTypical && !mayHaveWaited) this.#peers.latency.note(nowMs - request.sentMs);
    if (answer.regions !== undefined) this.#options.onRegions?.(answer.regions);
    peer.noteStatus(answer, nowMs);
    if (peer === this.#primary || this.#peers.shouldReplacePrimary(peer, nowMs))
      this.#acceptAsPrimary(peer, answer, request.sentMs);
    if (round !== undefined) this.#rounds.takeAnswer(round, peer, answer, request.sentMs);
  }

  /** Makes or keeps the peer as the primary. Its response updates the ages of the cached apps, and ends any outage. */
  #acceptAsPrimary(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    if (peer !== this.#primary) this.#failover.switchTo(peer);
    // After a switch, the apps that have changed in the last seconds are requested first.
    this.mirror.prioritize(answer.recent ?? []);
    this.mirror.confirm(sentMs, answer);
    const hasStalenessChanged = this.staleness.take(sentMs, answer);
    const endsOutage = this.#outage !== undefined;
    this.#outage = undefined;
    const hasContactChanged = this.#updateContact();
    if (hasStalenessChanged || endsOutage || hasContactChanged) this.#notifyStatusChange();
  }

  /** Returns whether the region's contact state has changed. */
  #updateContact(): boolean {
    const { contact: contactBefore, isMinority: wasMinority } = this;
    // A response counts as contact only if the agent has its region's rows, and knows which members are running.
    if (this.#outage === undefined && this.#primary?.speaksForRegion === true) {
      const { hasRollCall: reachesOnlyMinority } = this.#primary;
      this.#contactWatch?.noteContact(this.#options.clock.monotonicMs(), reachesOnlyMinority);
    } else {
      this.#noteNoContact();
    }
    return this.contact !== contactBefore || this.isMinority !== wasMinority;
  }

  #noteNoContact(): void {
    const { clock, config } = this.#options;
    // A refused connection is noticed at once, whereas a timeout means that the outage began earlier.
    const noticedAfterMs = this.isSilent ? config.failAfterMs : 0;
    // If any agent responds, the trouble is in the region and not at this router.
    const isRegionAtFault = (): boolean => this.#outage === undefined || this.#options.isRegionSilent?.() === true;
    this.#contactWatch?.noteNoContact(clock.monotonicMs(), noticedAfterMs, isRegionAtFault);
  }

  /** Ends a round that got no good response. */
  #onRoundExhausted(round: Round<Part>): void {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    const kind = this.#hasTimedOut(round) ? "timed-out" : "refused";
    for (const peer of [...round.awaited]) {
      peer.failedMs = nowMs;
      round.giveUpOn(peer, `no answer within ${config.askTimeoutMs} ms`);
    }
    // The second best response comes from an agent that has not caught up, which is better than none.
    if (round.secondBest !== undefined) {
      const { peer, answer, sentMs } = round.secondBest;
      if (peer.isOpen && !this.#peers.isPrimaryResponsive(nowMs, config.leaveAfterMs))
        this.#acceptAsPrimary(peer, answer, sentMs);
      return this.#rounds.deliver(round, peer, answer);
    }
    const reason = round.reasons.join("; ") || "no agent address is known for it";
    this.#updateOutage({ reason, atMs: nowMs, kind });
    this.#rounds.fail(round, reason);
  }

  /** A failed round starts an outage only if the primary is unresponsive too. */
  #updateOutage(failure: Outage): void {
    const wasWorking = this.#outage === undefined;
    if (!this.#peers.isPrimaryResponsive(failure.atMs, this.#options.config.failAfterMs)) this.#outage = failure;
    if (this.#outage === undefined) return;
    const hasContactChanged = this.#updateContact();
    if (hasContactChanged || wasWorking) this.#notifyStatusChange();
  }

  /** Whether an agent has yet to respond, or all of the round's connections were closed for their silence. */
  #hasTimedOut(round: Round<Part>): boolean {
    if (round.awaited.size > 0) return true;
    return this.isSilent && [...round.tried].every((it) => it.failure === SILENT);
  }

  #notifyStatusChange(): void {
    for (const listener of this.#listeners) listener();
  }
}
