/**
 * One remote agent from which apps can be read: a worker as seen by a router, or a router as seen by a worker. A `Peer`
 * holds the connection to that agent, and the health that it last reported. `Link` compares several peers and reads
 * from the best. For example, a router leaves iad-1 for iad-2 if iad-1 reports that it is cut off from its region.
 */
import { messageOf } from "@patina/base";
import type { LinkConfig } from "../config.ts";
import type {
  AgentStatus,
  AnyPart,
  AppReply,
  Channel,
  Connect,
  LinkReply,
  LinkRequest,
  Question,
  WireReply,
} from "../wire/messages.ts";
import { withoutCheckOutputs } from "../wire/parts.ts";
import { Receiver } from "./receiver.ts";

export interface PeerEvents<Part> {
  onReply(peer: Peer<Part>, reply: LinkReply<Part>): void;
  /** Called for any received byte, which shows that the agent and the network work. */
  onActivity(peer: Peer<Part>): void;
  onClosed(peer: Peer<Part>, reason: string): void;
}

/** The `problemScore` of an agent whose data is likely to become stale: between a healthy agent (0) and a faulty one. */
const AT_RISK_FLAWS = 0.5;

export class Peer<Part> {
  /** The address of the agent's API. */
  readonly api: string;
  /** When each unanswered request was sent, with the oldest first. */
  readonly #sentMsByRequest = new Map<number, number>();
  #channel: Channel | undefined;
  /** Whether the agent has answered a request on the current connection. */
  #hasAnswered = false;
  #failuresInARow = 0;
  #closedMs = -Infinity;
  /** When the last byte arrived from the agent. */
  heardMs = -Infinity;
  /** When the agent last failed, was late or reported a problem. Recently failed agents are tried last. */
  failedMs = -Infinity;
  failure = "not asked yet";

  // The agent's condition. Most of it is copied from its last response by `noteStatus`.

  /** True if the agent is still catching up with its cluster, so that it may lack even old rows. */
  isBehind = false;
  /** The agent was asked for all apps, and has not finished sending them. */
  isLoading = false;
  /** The number of regions from which the agent is cut off. A worker counts only its own region, so it sends 0 or 1. */
  unreached = 0;
  /** True if the agent is cut off from its region, but learns from the routers which members are running. */
  hasRollCall = false;
  /** True if the agent had caught up, but may now lack recent changes, for example because its disk is full. */
  isStale = false;
  /** True if the agent reports that some member of its region is lagging. */
  isUneven = false;
  /** True if the agent has confirmed that its region is the whole fleet. */
  isWholeFleet = false;
  /** True if the agent cannot store changes. It takes some seconds longer to find out that it has missed any. */
  isUnwritable = false;
  /** The workers that were most recently drained or removed. The agent sends the list only when it changes. */
  excluded: readonly string[] | undefined;
  /** The agent's cluster no longer lists it. */
  isUnlisted = false;
  /** Since when `problemScore` has been above 0, or Infinity while it is 0. */
  flawedSinceMs = Infinity;

  constructor(api: string) {
    this.api = api;
  }

  get isOpen(): boolean {
    return this.#channel !== undefined;
  }

  /** A link prefers the agent with the lower score. Each unreached region counts 1, and so does being stale. */
  get problemScore(): number {
    const reportedProblems = this.unreached + (this.isStale ? 1 : 0);
    if (reportedProblems) return reportedProblems;
    return this.isUnlisted || this.isUnwritable ? AT_RISK_FLAWS : 0;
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

  /**
   * Whether the agent is connected, or the pause before reconnecting is over. The pause doubles with each failure, but
   * only the shortest pause applies if a client is waiting (`isUrgent`).
   */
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
    // The agent limits its unacknowledged data. It sends `{ mark: 3 }` between replies, and expects `{ got: 3 }`.
    if ("mark" in message) return this.send({ got: message.mark });
    let reply: LinkReply<Part> | undefined;
    try {
      reply = receiver.reassemble(message);
      reply &&= withoutOutputsIn(reply);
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

  /** Sends a request that expects a response. `question.ask` is the request's id. */
  ask(question: Question, nowMs: number): void {
    this.#sentMsByRequest.set(question.ask, nowMs);
    this.send(question);
  }

  /**
   * Removes an answered request, and returns when it was sent, or undefined for an unknown id. `isTypical` is false for
   * a connection's first response, whose round-trip time includes the handshakes.
   */
  removePendingRequest(requestId: number): { readonly sentMs: number; readonly isTypical: boolean } | undefined {
    const sentMs = this.#sentMsByRequest.get(requestId);
    if (sentMs === undefined) return undefined;
    const isTypical = this.#hasAnswered;
    this.#sentMsByRequest.delete(requestId);
    this.#hasAnswered = true;
    return { sentMs, isTypical };
  }

  /** Stores the health that the agent has reported in a response. */
  noteStatus(status: AgentStatus, nowMs: number): void {
    const { unreached = 0 } = status;
    this.isBehind = status.behind === true;
    this.isStale = status.stale_ms !== undefined;
    this.isUneven = status.uneven === true;
    this.isWholeFleet = status.whole_fleet === true;
    this.isUnwritable = status.unwritable === true;
    this.unreached = unreached;
    this.excluded = status.excluded ?? this.excluded;
    this.hasRollCall = status.witnessed === true;
    this.flawedSinceMs = this.problemScore === 0 ? Infinity : Math.min(this.flawedSinceMs, nowMs);
    if (this.isBehind) return;
    // A response from an agent that has caught up ends the backoff.
    this.#failuresInARow = 0;
    // An agent with problems is ranked as if it had just failed, so that the link tries another agent next.
    this.failedMs = this.problemScore === 0 ? -Infinity : nowMs;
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

/** Every state from another agent passes through here, so no cache, lookup or subscriber gets a check's output. */
function withoutOutputsIn<Part>(reply: LinkReply<Part>): LinkReply<Part> {
  const cleaned = (it: AppReply<Part>): AppReply<Part> => {
    const part = it.part && (withoutCheckOutputs(it.part as unknown as AnyPart) as Part);
    return part === undefined || part === it.part ? it : { ...it, part };
  };
  if ("app" in reply) return cleaned(reply);
  return "answered" in reply && reply.apps !== undefined ? { ...reply, apps: reply.apps.map(cleaned) } : reply;
}
