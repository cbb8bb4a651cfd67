/**
 * One agent at the other end of a link. A `Peer` holds the connection to that agent, its unanswered requests, its last
 * failure, and the health that it last reported. `Link` compares its peers to choose the one from which it reads apps.
 */
import { messageOf } from "@patina/base";
import type { LinkConfig } from "../config.js";
import type { AgentStatus, Channel, Connect, LinkReply, LinkRequest, Question, WireReply } from "../wire/messages.js";
import { Receiver } from "./receiver.js";

export interface PeerEvents<Part> {
  onReply(peer: Peer<Part>, reply: LinkReply<Part>): void;
  /** Called for any received byte, which shows that the agent and the network work. */
  onActivity(peer: Peer<Part>): void;
  onClosed(peer: Peer<Part>, reason: string): void;
}

export class Peer<Part> {
  /** The address of the agent's API. */
  readonly api: string;
  /** When each unanswered request was sent, with the oldest first. */
  readonly #sentMs = new Map<number, number>();
  #channel: Channel | undefined;
  /** A connection's first response includes the handshakes, so its round-trip time is not typical. */
  #hasAnswered = false;
  #failures = 0;
  #closedMs = -Infinity;
  /** When the last byte arrived from the agent. */
  heardMs = -Infinity;
  /** When it last failed, was late or reported `flaws`. The agent with the earliest time is tried first. */
  failedMs = -Infinity;
  failure = "not asked yet";
  /** The agent has not caught up with its cluster. */
  isBehind = false;
  /** The agent was asked for all apps, and has not finished sending them. */
  isLoading = false;
  /**
   * For a router, the number of regions from which it has no current data. For a worker, 1 if it can reach less than
   * half of its region. This field and the next four come from the agent's last response.
   */
  unreached = 0;
  /** Although the worker is in a minority, the routers tell it which hosts are running. */
  hasRollCall = false;
  /** The agent's replica is complete only up to some time in the past, and may lack any member's later changes. */
  isStale = false;
  /** Some member of the agent's region is late or stale, so the index may be outdated. */
  isUneven = false;
  /** The workers that were most recently drained or removed. The agent sends the list only when it changes. */
  excluded: readonly string[] | undefined;
  /** The agent's cluster no longer lists it. */
  isUnlisted = false;
  /** Since when the agent has had `flaws`, or Infinity if it has none. */
  flawedSinceMs = Infinity;

  constructor(api: string) {
    this.api = api;
  }

  get isOpen(): boolean {
    return this.#channel !== undefined;
  }

  /**
   * The number of problems that the agent has. A link prefers the agent with fewer. Being unlisted counts as half a
   * problem, and only if there is no other.
   */
  get flaws(): number {
    const reported = this.unreached + Number(this.isStale);
    if (reported) return reported;
    return this.isUnlisted ? 0.5 : 0;
  }

  /**
   * Whether a response counts as contact with the region. It does not if the agent lacks the region's rows, or cannot
   * tell which members are running.
   */
  get speaksForRegion(): boolean {
    return !this.isBehind && (this.unreached === 0 || this.hasRollCall);
  }

  /** How long the oldest unanswered request has been waiting. */
  unansweredForMs(nowMs: number): number {
    const [oldestMs = nowMs] = this.#sentMs.values();
    return nowMs - oldestMs;
  }

  /** Whether a request has waited for longer than `limitMs`, and no byte has arrived in that time either. */
  isOverdue(nowMs: number, limitMs: number): boolean {
    return this.unansweredForMs(nowMs) > limitMs && nowMs - this.heardMs > limitMs;
  }

  /** Whether the agent is connected, or may be dialled again. `isUrgent` means that a client is waiting. */
  mayBeAsked(nowMs: number, isUrgent: boolean, { redialMinMs, redialMaxMs }: LinkConfig): boolean {
    const pauseMs = isUrgent ? redialMinMs : Math.min(redialMaxMs, redialMinMs * 2 ** this.#failures);
    return this.isOpen || nowMs - this.#closedMs >= pauseMs;
  }

  open(connect: Connect<Part>, events: PeerEvents<Part>): void {
    if (this.#channel !== undefined) return;
    const receiver = new Receiver<Part>();
    this.#channel = connect(this.api, {
      onReply: (reply) => this.#onReply(reply, receiver, events),
      onBytes: () => events.onActivity(this),
      onClosed: (reason) => events.onClosed(this, reason),
    });
  }

  #onReply(message: WireReply<Part>, receiver: Receiver<Part>, events: PeerEvents<Part>): void {
    events.onActivity(this);
    // A mark only requests an acknowledgement, for the sender's flow control.
    if ("mark" in message) return this.send({ got: message.mark });
    let reply: LinkReply<Part> | undefined;
    try {
      reply = receiver.take(message);
    } catch (thrown) {
      return events.onClosed(this, `it sent an invalid reply: ${messageOf(thrown)}`);
    }
    if (reply === undefined) return;
    if ("whole" in reply) this.isLoading = false;
    events.onReply(this, reply);
  }

  send(request: LinkRequest): void {
    if ("all" in request) this.isLoading = request.all;
    this.#channel?.send(request);
  }

  ask(question: Question, nowMs: number): void {
    this.#sentMs.set(question.ask, nowMs);
    this.send(question);
  }

  /** Notes that a request was answered. Returns undefined if no such request is outstanding. */
  takeAnswered(ask: number): { readonly sentMs: number; readonly isTypical: boolean } | undefined {
    const sentMs = this.#sentMs.get(ask);
    if (sentMs === undefined) return undefined;
    const isTypical = this.#hasAnswered;
    this.#sentMs.delete(ask);
    this.#hasAnswered = true;
    return { sentMs, isTypical };
  }

  noteStatus(
    { behind, unreached = 0, stale_ms: staleMs, uneven, excluded, witnessed }: AgentStatus,
    nowMs: number,
  ): void {
    this.isBehind = behind === true;
    this.isStale = staleMs !== undefined;
    this.isUneven = uneven === true;
    this.unreached = unreached;
    this.excluded = excluded ?? this.excluded;
    this.hasRollCall = witnessed === true;
    this.flawedSinceMs = this.flaws === 0 ? Infinity : Math.min(this.flawedSinceMs, nowMs);
    if (this.isBehind) return;
    // A response from an agent that has caught up ends the backoff. If the agent has flaws, it still goes to the end of
    // the order, so that the link tries another agent next.
    this.#failures = 0;
    this.failedMs = this.flaws === 0 ? -Infinity : nowMs;
  }

  fail(reason: string, nowMs: number): void {
    this.close();
    this.#failures++;
    this.failure = reason;
    this.failedMs = nowMs;
    this.#closedMs = nowMs;
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
    this.#hasAnswered = false;
    this.isLoading = false;
    this.#sentMs.clear();
  }
}
