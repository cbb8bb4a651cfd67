/**
 * A link connects a router to a region, or a worker to the routers. Callers use it to subscribe to an app, or to fetch
 * an app once. `Part` is the type of one app's state.
 *
 * Of the agents at the other end, one is the primary, which sends the subscribed apps. If it disconnects, or stays
 * silent while another agent responds, the link fails over, and requests all apps again from the new primary.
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
  /** The cache of the subscribed apps. */
  readonly mirror: Mirror<Part>;
  protected readonly options: LinkOptions<Part>;
  /** The agents at the other end, and the connections to them. */
  protected readonly peers: Peers<Part>;
  /** Records when and why no agent at all is responding. */
  protected readonly outages: Outages<Part>;
  /** The requests in progress. A "round" is one request, tried at one peer after another. */
  readonly #rounds: Rounds<Part>;
  /** Sends regular pings, which confirm that the cache is current, or reveal a failed agent. */
  readonly #pinger: Pinger<Part>;
  readonly #failover: Failover<Part>;
  /** Stores what the peers send, and decides when to fail over. */
  readonly #replies: ReplyHandler<Part>;
  readonly #listeners = new Set<() => void>();
  /** Remembers when this link first saw that the region had been restored from a backup. */
  readonly #handover = new Handover();

  constructor(options: LinkOptions<Part>) {
    super();
    this.options = options;
    // During a failover, the former primary still sends apps too, so a request to unsubscribe must go to both
    // primaries.
    const sendToBothPrimaries = (request: LinkRequest): void => this.#failover.sendToBothPrimaries(request);
    this.mirror = new Mirror({ ...options, sendToBothPrimaries, resumingMax: options.config.resumingMax });

    // Network events enter here. The callbacks run only later, so they can use components that are created below.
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
      staleness: this.staleness, // Inherited. It records the replication lag that the primary reports.
      onStatusChange: () => this.#notifyStatusChange(),
    });
  }

  /** Calls the listener when the other end's reachability or lag changes, or when all apps have arrived. */
  onStatusChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Returns the agents' addresses, in the order in which they would be asked. */
  agents(): string[] {
    return this.peers.inOrder().map(({ api }) => api);
  }

  /** `saved` is the app's cached state from before this process restarted, if there is one. */
  subscribe(app: string, wantsAllColumns: boolean, saved?: SavedEntry<Part>): void {
    if (this.mirror.isSubscribed(app, wantsAllColumns)) return;
    this.mirror.subscribe(app, wantsAllColumns, this.options.clock.monotonicMs(), saved);
    this.wake();
    // Without a saved state, the caller has nothing to serve. If the agents have been refusing connections, ping them
    // now: they may be back, and another refusal takes no time. After the ping, notify the app's listeners, so that
    // they stop waiting if the ping has failed.
    if (saved === undefined && this.outages.current?.kind === "refused")
      this.fetchOrPing(undefined, () => this.mirror.notify(app));
  }

  /**
   * Returns the time until which data from before a region's restore may still be served. `generation` is the number of
   * the restore. The period starts with the first call for that generation.
   */
  handoverEndMs(generation: number): number {
    const { clock, config } = this.options;
    return this.#handover.startMs(generation, clock) + config.handoverMs;
  }

  setSubscribedToAll(isAll: boolean): void {
    this.mirror.setSubscribedToAll(isAll);
    this.wake();
  }

  /** If the link is idle, pings an agent now, and connects first if necessary. */
  wake(): void {
    this.#pinger.wake();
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
    this.#pinger.close();
    this.#disconnect();
    this.#rounds.close();
  }

  #doUpkeep(nowMs: number): void {
    this.peers.disconnectSilent(nowMs);
    // Once the new primary has sent every app, the former one is no longer needed.
    if (this.mirror.hasResumed) this.#failover.dropFormerPrimary();
    this.mirror.retryFailedApps(nowMs);
  }

  #disconnect(): void {
    this.#failover.disconnectAll();
    this.outages.current = undefined;
  }

  #notifyStatusChange(): void {
    for (const listener of this.#listeners) listener();
  }
}
