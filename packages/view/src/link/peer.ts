/** One agent at the other end of a link: its connection, the questions that it owes, and its last failure. */
import { messageOf } from "@patina/base";
import type { LinkConfig } from "../config.js";
import type { AgentStatus, Channel, Connect, LinkReply, LinkRequest, Question, WireReply } from "../wire/messages.js";
import { Receiver } from "./receiver.js";

export interface PeerEvents<Part> {
  onReply(peer: Peer<Part>, reply: LinkReply<Part>): void;
  /** Any byte shows that the agent and the way to it work. */
  onLife(peer: Peer<Part>): void;
  onClosed(peer: Peer<Part>, reason: string): void;
}

export class Peer<Part> {
  readonly api: string;
  /** When each open question was sent, the oldest first. */
  readonly #sentMs = new Map<number, number>();
  #channel: Channel | undefined;
  /** The time of a connection's first answer includes its handshakes. */
  #hasAnswered = false;
  #failures = 0;
  #closedMs = -Infinity;
  heardMs = -Infinity;
  /** When it last failed or was late. Agents are tried in this order, so that each gets its turn. */
  failedMs = -Infinity;
  failure = "not asked yet";
  isBehind = false;
  /** It was asked for all apps, and has not sent them all. */
  isLoading = false;
  /** As its last answer said. */
  unreached = 0;
  isWitnessed = false;
  isStale = false;
  isUneven = false;
  excluded: readonly string[] | undefined;
  /** Its cluster no longer names it. */
  isUnlisted = false;
  /** Since when it has had `flaws`. */
  flawedSinceMs = Infinity;

  constructor(api: string) {
    this.api = api;
  }

  get isOpen(): boolean {
    return this.#channel !== undefined;
  }

  /** Of two agents that answer, a link prefers the one with fewer. Being unlisted decides only between agents without another flaw. */
  get flaws(): number {
    return this.unreached + Number(this.isStale) || Number(this.isUnlisted) / 2;
  }

  /** An agent does not if it lacks its region's rows, or cannot tell which members run. */
  get speaksForRegion(): boolean {
    return !this.isBehind && (this.unreached === 0 || this.isWitnessed);
  }

  /** How long its oldest open question has waited. */
  owesMs(nowMs: number): number {
    const [oldestMs = nowMs] = this.#sentMs.values();
    return nowMs - oldestMs;
  }

  mayBeAsked(nowMs: number, isUrgent: boolean, { redialMinMs, redialMaxMs }: LinkConfig): boolean {
    const pauseMs = isUrgent ? redialMinMs : Math.min(redialMaxMs, redialMinMs * 2 ** this.#failures);
    return this.isOpen || nowMs - this.#closedMs >= pauseMs;
  }

  open(connect: Connect<Part>, events: PeerEvents<Part>): void {
    if (this.#channel !== undefined) return;
    const receiver = new Receiver<Part>();
    this.#channel = connect(this.api, {
      onReply: (reply) => this.#onReply(reply, receiver, events),
      onBytes: () => events.onLife(this),
      onClosed: (reason) => events.onClosed(this, reason),
    });
  }

  #onReply(sent: WireReply<Part>, receiver: Receiver<Part>, events: PeerEvents<Part>): void {
    events.onLife(this);
    if ("mark" in sent) return this.send({ got: sent.mark });
    let reply: LinkReply<Part> | undefined;
    try {
      reply = receiver.take(sent);
    } catch (thrown) {
      return events.onClosed(this, `it sent a reply that makes no sense: ${messageOf(thrown)}`);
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

  /** Undefined for a question that it was not asked. */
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
    [this.isBehind, this.isStale, this.isUneven] = [behind === true, staleMs !== undefined, uneven === true];
    [this.unreached, this.excluded] = [unreached, excluded ?? this.excluded];
    this.isWitnessed = witnessed === true;
    this.flawedSinceMs = this.flaws === 0 ? Infinity : Math.min(this.flawedSinceMs, nowMs);
    // An agent with flaws goes to the end of the order, so that the next comparison is with another one.
    if (!this.isBehind) [this.#failures, this.failedMs] = [0, this.flaws === 0 ? -Infinity : nowMs];
  }

  fail(reason: string, nowMs: number): void {
    this.close();
    this.#failures++;
    [this.failure, this.failedMs, this.#closedMs] = [reason, nowMs, nowMs];
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
    [this.#hasAnswered, this.isLoading] = [false, false];
    this.#sentMs.clear();
  }
}
