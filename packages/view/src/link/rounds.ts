/**
 * Keeps a lookup from hanging on one slow or dead agent. Any of a link's peers can answer a request, and one request
 * with all its attempts is a `Round`.
 *
 * 1. Callers that ask in the same tick are batched into one round.
 * 2. The round goes to the most promising agent, which is normally the primary.
 * 3. If that agent is slow, the round also goes to the next one ("hedging"). If it fails, the next is asked at once.
 * 4. The first good response ends the round. If the deadline passes or no agent is left, `onExhausted` is called, and
 *    the link ends the round with `deliver` or `fail`.
 */
import type { Cancel } from "../clock.ts";
import type { Answer, AppReply, Question } from "../wire/messages.ts";
import type { Mirror } from "./mirror.ts";
import type { LinkOptions } from "./options.ts";
import type { Peer } from "./peer.ts";
import type { Peers } from "./peers.ts";

export type AskResult<Part> =
  /** An agent responded. */
  | {
      readonly api: string;
      /** The app's state, or the reason why the agent cannot supply it. */
      readonly reply: AppReply<Part> | undefined;
      /**
       * A client that wants to read its own write can ask the agent to wait for that write. This is true if the agent
       * has waited, and false if the write was made in another region.
       */
      readonly waited: boolean | undefined;
      /** True if `reply` is missing because the app's latest state is still on its way. */
      readonly isUnsent: boolean;
      /** How far the responding agent's replica lags behind its region. */
      readonly staleMs: number;
      /** When the app's state arrived, if it came through a subscription before this response. */
      readonly arrivedMs?: number | undefined;
    }
  /** No agent gave a usable response. */
  | { readonly api?: undefined; readonly failure: string };

export interface Caller<Part> {
  /** The app to fetch, or undefined for a mere ping. */
  readonly app: string | undefined;
  readonly done: (result: AskResult<Part>) => void;
}

interface PeerResponse<Part> {
  readonly peer: Peer<Part>;
  readonly answer: Answer<Part>;
  /** When the request was sent. */
  readonly sentMs: number;
}

/** The fraction of a request's deadline that an agent may spend waiting for a write. */
const WAIT_SHARE = 0.8;
const STOPPING = "this agent is stopping";

export class Rounds<Part> {
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;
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

  pingAmong(apis: readonly string[]): void {
    const round = new Round<Part>(++this.#lastRequestNumber, []);
    round.only = apis;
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
    const untried = hasAttemptsLeft ? this.#peers.inOrder().filter((it) => round.mayTry(it)) : [];
    const hasCallers = round.callers.length > 0;
    const peer = untried.find(
      (it) => it.mayBeAsked(nowMs, hasCallers, config) && (it.isOpen || this.#options.takeDial?.(it.api) !== false),
    );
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

/** If clients look up `shop` and `blog` at the same moment, they share one round, which asks for both apps. */
export class Round<Part> {
  readonly question: Question;
  readonly callers: readonly Caller<Part>[];
  readonly tried = new Set<Peer<Part>>();
  /** If set, no other agents are asked. */
  only: readonly string[] | undefined;
  /** Agents that may still answer. */
  readonly awaited = new Set<Peer<Part>>();
  /** Why each attempt failed, as in `10.0.0.1:7101: it has not caught up`. */
  readonly reasons: string[] = [];
  /** The response of an agent whose data is incomplete or outdated. It is used if no better one arrives. */
  secondBest: PeerResponse<Part> | undefined;
  /** Cancels the hedge timer, which asks a further agent if the response is slow. */
  cancelHedge: Cancel | undefined;
  cancelDeadline: Cancel | undefined;

  constructor(requestNumber: number, callers: readonly Caller<Part>[], otherFields?: Omit<Question, "ask" | "apps">) {
    const apps = [...new Set(callers.flatMap(({ app }) => app ?? []))];
    this.question = { ask: requestNumber, ...(apps.length === 0 ? {} : { apps }), ...otherFields };
    this.callers = callers;
  }

  mayTry(peer: Peer<Part>): boolean {
    return !this.tried.has(peer) && (this.only?.includes(peer.api) ?? true);
  }

  /** Stops waiting for this agent. Returns false if the round was not waiting for it. */
  giveUpOn(peer: Peer<Part>, reason: string): boolean {
    if (!this.awaited.delete(peer)) return false;
    this.reasons.push(`${peer.api}: ${reason}`);
    return true;
  }

  stopTimers(): void {
    this.cancelHedge?.();
    this.cancelDeadline?.();
  }
}

/**
 * Returns a function that extracts one app's result from a response.
 *
 * The primary's responses do not repeat the subscribed apps, so their results come from the cache. If another agent has
 * responded, `mirror` is undefined.
 */
function resultsOf<Part>(api: string, answer: Answer<Part>, mirror: Mirror<Part> | undefined) {
  const { apps = [], owed = [], waited, stale_ms: staleMs = 0 } = answer;
  const repliesInResponse = new Map(apps.map((reply) => [reply.app, reply]));

  return (app: string | undefined): AskResult<Part> => {
    if (app === undefined) return { api, reply: undefined, waited, isUnsent: false, staleMs };
    // An `owed` app has no reply: its latest state is too large for the response, or has not reached the cache yet. Any
    // other app comes from the response, or else from the cache.
    const reply = owed.includes(app) ? undefined : (repliesInResponse.get(app) ?? cachedReply(mirror, app));
    const arrivedMs = repliesInResponse.has(app) ? undefined : mirror?.get(app)?.atMs;
    return { api, reply, waited, isUnsent: reply === undefined, staleMs, arrivedMs };
  };
}

/** Converts a cache entry to a reply. An entry with neither a state nor a failure gives an empty failure message. */
function cachedReply<Part>(mirror: Mirror<Part> | undefined, app: string): AppReply<Part> | undefined {
  const cached = mirror?.get(app);
  if (cached === undefined) return undefined;
  const { part, failure } = cached;
  if (failure === undefined && part) return { app, part };
  return { app, failure: failure ?? "" };
}
