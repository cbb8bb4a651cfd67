/**
 * A link connects a router to a region, or a worker to the routers, and fails over between the agents ("peers") at the
 * other end. One peer, the primary, sends the subscribed apps, which the link caches in its `mirror`. `Part` is the
 * type of one app's state.
 *
 *   no primary ──an agent responds──► primary ──closed, or unresponsive while another responds──► the next primary
 *        └──a request gets no response at all──► failed, until any agent responds
 *
 * For example, if the primary iad-1 freezes, the pings also go to iad-2. After `leaveAfterMs`, a response of iad-2
 * makes it the primary, and the mirror requests all apps from it again.
 */
import type { LinkRequest } from "../wire/messages.js";
import { Failover } from "./failover.js";
import { Handover } from "./handover.js";
import { LinkStatus } from "./link-status.js";
import { type SavedEntry, Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import { Outages } from "./outages.js";
import { Peers } from "./peers.js";
import { Pinger } from "./pinger.js";
import { ReplyHandler } from "./reply-handler.js";
import type { Caller } from "./round.js";
import { Rounds } from "./rounds.js";

/** This class wires the components together and takes requests. `LinkStatus` has the properties that report health. */
export class Link<Part> extends LinkStatus<Part> {
  readonly mirror: Mirror<Part>;
  protected readonly options: LinkOptions<Part>;
  protected readonly peers: Peers<Part>;
  protected readonly outages: Outages<Part>;
  /** The requests in progress. A "round" is one request, tried at one peer after another. */
  readonly #rounds: Rounds<Part>;
  readonly #pinger: Pinger<Part>;
  readonly #failover: Failover<Part>;
  /** Stores what the peers send, and decides when to fail over. */
  readonly #replies: ReplyHandler<Part>;
  readonly #listeners = new Set<() => void>();
  readonly #handover = new Handover();

  constructor(options: LinkOptions<Part>) {
    super();
    this.options = options;
    // During a failover, the mirror's requests to unsubscribe go to both the former primary and the new one.
    const tellAll = (request: LinkRequest): void => this.#failover.sendToBothPrimaries(request);
    this.mirror = new Mirror({ ...options, tellAll, resumingMax: options.config.resumingMax });
    this.peers = new Peers(options, {
      onReply: (peer, reply) => this.#replies.onReply(peer, reply),
      onActivity: (peer) => (peer.heardMs = this.options.clock.monotonicMs()),
      onClosed: (peer, reason) => this.#failover.failPeer(peer, reason),
    });
    this.#rounds = new Rounds(options, this.peers, this.mirror, (round) => this.#replies.onRoundExhausted(round));
    const components = { clock: options.clock, mirror: this.mirror, peers: this.peers, rounds: this.#rounds };
    this.#pinger = new Pinger({
      ...components,
      config: options.config,
      beforePing: (nowMs) => this.#doUpkeep(nowMs),
      disconnect: () => this.#disconnect(),
    });
    this.#failover = new Failover({ ...components, pinger: this.#pinger });
    this.outages = new Outages(options, this.peers);
    this.#replies = new ReplyHandler(options, {
      ...components,
      failover: this.#failover,
      outages: this.outages,
      staleness: this.staleness,
      onStatusChange: () => this.#notifyStatusChange(),
    });
  }

  /** Calls the listener when `failure` comes or goes, `contact` or `staleness` changes, or all apps have arrived. */
  onStatusChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** The agents, the most promising first. */
  agents(): string[] {
    return this.peers.inOrder().map(({ api }) => api);
  }

  /** Subscribes to the app, unless it is already subscribed in this format. `saved` comes from an earlier process. */
  follow(app: string, wantsRows: boolean, saved?: SavedEntry<Part>): void {
    if (this.mirror.follows(app, wantsRows)) return;
    this.mirror.follow(app, wantsRows, this.options.clock.monotonicMs(), saved);
    this.wake();
    // Retry a failed link at once: the agents may be back, and a refused connection takes no time.
    if (saved === undefined && this.outages.current?.kind === "refused")
      this.ask(undefined, () => this.mirror.notify(app));
  }

  /**
   * A region's `generation` is a number that rises when the region is restored from a backup. Returns the time until
   * which data from before the restore may still be served. The first call with a new generation starts this period.
   */
  handoverEndMs(generation: number): number {
    const { clock, config } = this.options;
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
    this.peers.disconnectSilent(nowMs);
    // Once the new primary has sent every app, the former one is no longer needed.
    if (this.mirror.hasResumed) this.#failover.dropFormerPrimary();
    this.mirror.retry(nowMs);
  }

  #disconnect(): void {
    this.#failover.disconnectAll();
    this.outages.current = undefined;
  }

  #notifyStatusChange(): void {
    for (const listener of this.#listeners) listener();
  }
}
