/**
 * Keeps a lookup from hanging on one slow or dead agent. A link connects to a group of interchangeable agents (peers),
 * such as those of iad. One of them, the primary, streams the subscribed apps, but any can answer a request. One
 * request with all its attempts is a `Round`, and `Part` is the type of one app's state.
 *
 * 1. Callers that ask in the same tick are batched into one round.
 * 2. The round goes to the most promising agent, which is normally the primary.
 * 3. If that agent is slow, the round also goes to the next one ("hedging"). If it fails, the next is asked at once.
 * 4. The first good response ends the round. If the deadline passes or no agent is left, `onExhausted` is called, and
 *    the link ends the round with `deliver` or `fail`.
 */
import type { Answer, Question } from "../wire/messages.js";
import type { Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Peer } from "./peer.js";
import type { Peers } from "./peers.js";
import { type AskResult, type Caller, type PeerResponse, resultsOf, Round } from "./round.js";

/** The fraction of a request's deadline that an agent may spend waiting for a write. */
const WAIT_SHARE = 0.8;
const STOPPING = "this agent is stopping";

export class Rounds<Part> {
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;
  /** The link's cache of subscribed apps. The primary's responses omit these apps, so callers get them from here. */
  readonly #mirror: Mirror<Part>;
  readonly #onExhausted: (round: Round<Part>) => void;
  /** The unfinished rounds by request number, which is the field `ask` of a round's question. */
  readonly #running = new Map<number, Round<Part>>();
  readonly #nextBatch: Caller<Part>[] = [];
  #lastRequestNumber = 0;
  #isClosed = false;

  constructor(
    options: LinkOptions<Part>,
    peers: Peers<Part>,
    mirror: Mirror<Part>,
    onExhausted: (round: Round<Part>) => void,
  ) {
    this.#options = options;
    this.#peers = peers;
    this.#mirror = mirror;
    this.#onExhausted = onExhausted;
  }

  get isEmpty(): boolean {
    return this.#running.size === 0 && this.#nextBatch.length === 0;
  }

  /** Adds the caller to the round that starts in the next tick. */
  askInBatch(caller: Caller<Part>): void {
    this.#nextBatch.push(caller);
    if (this.#nextBatch.length === 1) this.#options.clock.after(0, () => this.#beginBatch());
  }

  /** Gives the caller a round of its own, in which the agent first waits for the given write. */
  askAfterWrite(caller: Caller<Part>, write: string): void {
    const { clock, config } = this.#options;
    const waiting = { wait: write, wait_ms: Math.floor(config.askTimeoutMs * WAIT_SHARE) };
    clock.after(0, () => this.#begin(new Round(++this.#lastRequestNumber, [caller], waiting)));
  }

  /** Starts a round without callers, which only fetches an agent's status. */
  ping(fields: Pick<Question, "recent">): void {
    this.#begin(new Round(++this.#lastRequestNumber, [], fields));
  }

  pingOtherThan(peer: Peer<Part>): void {
    const round = new Round<Part>(++this.#lastRequestNumber, []);
    round.tried.add(peer);
    this.#begin(round);
  }

  /** Undefined once the round has ended. */
  find(requestNumber: number): Round<Part> | undefined {
    return this.#running.get(requestNumber);
  }

  /** A response is good unless it is an error, or its agent is still catching up with its cluster (`isBehind`). */
  deliverOrTryNextPeer(round: Round<Part>, peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    if (!round.awaited.has(peer)) return;
    if (answer.failure === undefined && !peer.isBehind) return this.deliver(round, peer, answer);
    this.keepAsFallback(round, { peer, answer, sentMs }, "it has not caught up");
  }

  /** Asks the next agent. Unless this response is an error, it is kept in case no better one arrives. */
  keepAsFallback(round: Round<Part>, response: PeerResponse<Part>, drawback: string): void {
    const { failure } = response.answer;
    if (!round.giveUpOn(response.peer, failure ?? drawback)) return;
    // An agent that lacks only recent changes is a better fallback than one that `isBehind`, which may lack old rows.
    const isBetter = round.secondBest === undefined || (round.secondBest.peer.isBehind && !response.peer.isBehind);
    if (failure === undefined && isBetter) round.secondBest = response;
    this.#askNext(round);
  }

  /** Moves every round that is waiting for a failed agent on to the next agent. */
  retryWithout(peer: Peer<Part>, reason: string): void {
    for (const round of [...this.#running.values()]) if (round.giveUpOn(peer, reason)) this.#askNext(round);
  }

  deliver(round: Round<Part>, peer: Peer<Part>, answer: Answer<Part>): void {
    this.#end(round, resultsOf(peer.api, answer, peer === this.#peers.primary ? this.#mirror : undefined));
  }

  fail(round: Round<Part>, failure: string): void {
    this.#end(round, () => ({ failure }));
  }

  close(): void {
    this.#isClosed = true;
    for (const round of this.#running.values()) this.fail(round, STOPPING);
  }

  #beginBatch(): void {
    const { askAppsMax } = this.#options.config;
    const callers = this.#nextBatch.splice(0);
    for (let at = 0; at < callers.length; at += askAppsMax)
      this.#begin(new Round(++this.#lastRequestNumber, callers.slice(at, at + askAppsMax)));
  }

  #begin(round: Round<Part>): void {
    const { clock, config } = this.#options;
    if (this.#isClosed) return this.fail(round, STOPPING);
    this.#peers.dropUnlisted();
    this.#running.set(round.question.ask, round);
    // A thread that was blocked runs its timers first. The extra tick lets it read an answer that has already arrived.
    round.cancelDeadline = clock.after(config.askTimeoutMs, () => clock.after(0, () => this.#reportExhausted(round)));
    this.#askNext(round);
  }

  /** Sends the request to one more agent. It gives up if none is left to try, and none may still respond. */
  #askNext(round: Round<Part>): void {
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    const hasAttemptsLeft = round.tried.size < config.attemptsMax;
    const untried = hasAttemptsLeft ? this.#peers.inOrder().filter((it) => !round.tried.has(it)) : [];
    const hasCallers = round.callers.length > 0;
    const peer = untried.find((it) => it.mayBeAsked(nowMs, hasCallers, config));
    if (peer !== undefined) return this.#sendAndScheduleHedge(round, peer, nowMs);
    if (round.awaited.size > 0) return;
    // The agents that could not be asked are reported with their earlier failures.
    for (const { api, failure } of untried.slice(0, config.attemptsMax)) round.reasons.push(`${api}: ${failure}`);
    this.#reportExhausted(round);
  }

  #sendAndScheduleHedge(round: Round<Part>, peer: Peer<Part>, nowMs: number): void {
    const { clock, config, mayHedge } = this.#options;
    const isPing = round.callers.length === 0;
    const hedgeMs = this.#peers.latency.hedgeMs(config);
    // If this agent is already overdue with an earlier request, the next agent is asked without waiting.
    const askNextAfterMs = peer.isOverdue(nowMs, hedgeMs) ? 0 : hedgeMs;
    round.tried.add(peer);
    round.awaited.add(peer);
    this.#peers.ensureConnected(peer);
    peer.ask(round.question, nowMs);
    round.cancelHedge?.();
    // Even with hedging switched off, the link's own pings are hedged, so that it still detects an unresponsive agent.
    if (!isPing && mayHedge?.() === false) return;
    round.cancelHedge = clock.after(askNextAfterMs, () => this.#askNext(round));
  }

  #reportExhausted(round: Round<Part>): void {
    if (this.#running.has(round.question.ask)) this.#onExhausted(round);
  }

  #end(round: Round<Part>, resultFor: (app: string | undefined) => AskResult<Part>): void {
    this.#running.delete(round.question.ask);
    round.stopTimers();
    round.awaited.clear();
    for (const { app, done } of round.callers) done(resultFor(app));
  }
}
