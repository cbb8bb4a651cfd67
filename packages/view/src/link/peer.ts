/**
 * A router can subscribe to a region's apps at several of its workers, and a worker can subscribe at several routers.
 * A `Peer` is one of these possible senders. It holds the connection to that agent, its unanswered requests, its last
 * failure, and the health that it last reported. `Link` compares its peers to choose the one from which it reads apps.
 * For example, a router leaves iad-1 for iad-2 if iad-1 keeps reporting that it is cut off from most of its region.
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

/** Ranks an unlisted agent behind a healthy one, but ahead of any agent that reports a problem. */
const UNLISTED_FLAWS = 0.5;

/** `Part` is the type of one app's state. */
export class Peer<Part> {
  /** The address of the agent's API. */
  readonly api: string;
  /** When each unanswered request was sent, with the oldest first. */
  readonly #sentMsByRequest = new Map<number, number>();
  #channel: Channel | undefined;
  /** A connection's first response includes the handshakes, so its round-trip time is not typical. */
  #hasAnswered = false;
  #failuresInARow = 0;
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
  /** The worker reaches less than half of its region, but learns from the routers which hosts are running. */
  hasRollCall = false;
  /** The agent's replica is complete only up to some time in the past, and may lack any member's later changes. */
  isStale = false;
  /** Some member of the agent's region lags in replication, so the routers' index of its apps may be outdated. */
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

  /** The number of problems that the agent has. A link prefers the agent with fewer. */
  get flaws(): number {
    const reportedProblems = this.unreached + (this.isStale ? 1 : 0);
    if (reportedProblems) return reportedProblems;
    return this.isUnlisted ? UNLISTED_FLAWS : 0;
  }

  /**
   * Whether a response counts as contact with the region. It does not if the agent lacks the region's rows, or cannot
   * tell which members are running.
   */
  get speaksForRegion(): boolean {
    const knowsWhoIsRunning = this.unreached === 0 || this.hasRollCall;
    return !this.isBehind && knowsWhoIsRunning;
  }

  /** How long the oldest unanswered request has been waiting. */
  unansweredForMs(nowMs: number): number {
    const [oldestMs = nowMs] = this.#sentMsByRequest.values();
    return nowMs - oldestMs;
  }

  /** Whether a request has waited for longer than `limitMs`, and no byte has arrived in that time either. */
  isOverdue(nowMs: number, limitMs: number): boolean {
    return this.unansweredForMs(nowMs) > limitMs && nowMs - this.heardMs > limitMs;
  }

  /** Whether the agent is connected, or may be dialled again. `isUrgent` means that a client is waiting. */
  mayBeAsked(nowMs: number, isUrgent: boolean, { redialMinMs, redialMaxMs }: LinkConfig): boolean {
    const pauseMs = isUrgent ? redialMinMs : Math.min(redialMaxMs, redialMinMs * 2 ** this.#failuresInARow);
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
    if (reply === undefined) return; // For example, the message was only one piece of a long reply.
    const hasSentAllApps = "whole" in reply;
    if (hasSentAllApps) this.isLoading = false;
    events.onReply(this, reply);
  }

  send(request: LinkRequest): void {
    if ("all" in request) this.isLoading = request.all;
    this.#channel?.send(request);
  }

  ask(question: Question, nowMs: number): void {
    this.#sentMsByRequest.set(question.ask, nowMs);
    this.send(question);
  }

  /**
   * Notes that request number `ask` was answered. Returns undefined if no such request is outstanding. `isTypical` says
   * whether its duration is a usable sample of the round-trip time.
   */
  takeAnswered(ask: number): { readonly sentMs: number; readonly isTypical: boolean } | undefined {
    const sentMs = this.#sentMsByRequest.get(ask);
    if (sentMs === undefined) return undefined;
    const isTypical = this.#hasAnswered;
    this.#sentMsByRequest.delete(ask);
    this.#hasAnswered = true;
    return { sentMs, isTypical };
  }

  /** Stores the health that the agent has reported in a response. */
  noteStatus(status: AgentStatus, nowMs: number): void {
    const { unreached = 0 } = status;
    this.isBehind = status.behind === true;
    this.isStale = status.stale_ms !== undefined;
    this.isUneven = status.uneven === true;
    this.unreached = unreached;
    this.excluded = status.excluded ?? this.excluded;
    this.hasRollCall = status.witnessed === true;
    this.flawedSinceMs = this.flaws === 0 ? Infinity : Math.min(this.flawedSinceMs, nowMs);
    if (this.isBehind) return;
    // A response from an agent that has caught up ends the backoff. If the agent has flaws, it still goes to the end of
    // the order, so that the link tries another agent next.
    this.#failuresInARow = 0;
    this.failedMs = this.flaws === 0 ? -Infinity : nowMs;
  }

  fail(reason: string, nowMs: number): void {
    this.close();
    this.#failuresInARow++;
    this.failure = reason;
    this.failedMs = nowMs;
    this.#closedMs = nowMs;
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
    this.#hasAnswered = false;
    this.isLoading = false;
    this.#sentMsByRequest.clear();
  }
}
