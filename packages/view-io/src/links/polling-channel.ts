/**
 * Emulates a link's WebSocket with HTTP requests, for an agent that accepts no more sockets. A _link_ is the connection
 * over which one agent subscribes to apps at another, and a _part_ is what that agent knows of one app. The requests:
 *
 *   { follow: "shop" }   reads the app now, and adds it to the polled apps; `drop` removes it
 *   { ask: 7, apps }     reads the agent's status and these apps once, and replies with `{ answered: 7 }`
 *   { all: true }        streams every app of a region
 *   { without: "iad" }   leaves the subscriber's own region out of later reads
 *
 * There is no polling timer. The link regularly sends an `ask` as a ping, and each starts a round of polls, which
 * reports the apps that have changed. Changes arrive later than over a socket, but the reported ages remain correct.
 */
import { asAppError, messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { AgentStatus, AppReply, Channel, ChannelEvents, LinkReply, LinkRequest, Question } from "@patina/view";
import pLimit from "p-limit";

/** The HTTP routes that stand in for a link. Each throws `agent-unreachable`, or the agent's error. */
export interface PolledAgent<Part> {
  status(): Promise<Omit<AgentStatus, "lag_ms">>;
  read(app: string, question: PolledQuestion): Promise<{ readonly part: Part; readonly waited?: boolean | undefined }>;
  /** Every app, and then every change. An undefined reply only shows that the stream is alive. */
  all?(signal: AbortSignal): AsyncIterable<LinkReply<Part> | undefined>;
}

/** `wait` names a write that the agent should have received before it replies, and `wait_ms` limits that wait. */
export interface PolledQuestion extends Pick<Question, "wait" | "wait_ms"> {
  /** The subscriber's own region, which is left out of the result. */
  readonly without?: string | undefined;
}

interface Polled {
  /** When the last completed read began, or else when the app was subscribed. */
  readMs: number;
  /** The last reply as JSON, kept to detect changes. Undefined before the first read. */
  text: string | undefined;
}

interface AllAppsStream {
  readonly controller: AbortController;
  lastLineMs: number;
}

/** The most concurrent HTTP requests for `ask` messages, and the same number again for polls. */
const REQUESTS_MAX = 8;
/** The most apps that are polled after each `ask`. The rest wait for the next one. */
const POLLED_MAX = 128;
const POLL_EVERY_MS = 250;
/**
 * An unused channel closes after this time, so that the next connection tries a WebSocket again. It has no socket whose
 * closing would reveal that the agent has restarted. A link that uses the channel pings more often than this.
 */
const UNUSED_MAX_MS = 5000;

export class PollingChannel<Part> implements Channel {
  readonly #agent: PolledAgent<Part>;
  readonly #events: ChannelEvents<Part>;
  readonly #askLimiter = pLimit(REQUESTS_MAX);
  readonly #pollLimiter = pLimit(REQUESTS_MAX);
  /** The app that was read longest ago comes first. */
  readonly #polledApps = new Map<string, Polled>();
  /** Set while all apps are subscribed. */
  #allAppsStream: AllAppsStream | undefined;
  #omittedRegion: string | undefined;
  #isClosed = false;
  readonly #idleTimer = setTimeout(
    () => this.#closeAndReport("polling has stopped, so that a WebSocket can be tried again"),
    UNUSED_MAX_MS,
  ).unref();

  constructor(agent: PolledAgent<Part>, events: ChannelEvents<Part>) {
    this.#agent = agent;
    this.#events = events;
  }

  send(request: LinkRequest): void {
    if (!this.#isClosed) this.#idleTimer.refresh();
    // Other requests are ignored, because polling always returns whole rows and needs no acknowledgements.
    if ("ask" in request) this.#closeOnError(this.#answer(request));
    else if ("follow" in request) {
      this.#polledApps.set(request.follow, { readMs: monotonicMs(), text: undefined });
      this.#queuePoll(request.follow);
    } else if ("drop" in request) this.#polledApps.delete(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else if ("without" in request) this.#omittedRegion = request.without;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer);
    this.#allAppsStream?.controller.abort();
    for (const limit of [this.#askLimiter, this.#pollLimiter]) limit.clearQueue();
  }

  #closeOnError(work: Promise<unknown>): void {
    work.catch((thrown: unknown) => this.#closeAndReport(messageOf(thrown)));
  }

  #closeAndReport(reason: string): void {
    if (this.#isClosed) return;
    this.close();
    this.#events.onClosed(reason);
  }

  #reply(reply: LinkReply<Part>): void {
    if (!this.#isClosed) this.#events.onReply(reply);
  }

  /** Answers an `ask` message, and then starts a round of polls unless one is still running. */
  async #answer({ ask, apps = [], ...wait }: Question): Promise<void> {
    const reading = Promise.all(apps.map(async (app) => this.#askLimiter(async () => this.#read(app, wait))));
    const [status, results] = await Promise.all([this.#agent.status(), reading]);
    const nowMs = monotonicMs();
    const replies = results.map(({ reply }) => reply);
    const answer = { answered: ask, ...status, lag_ms: this.#lagMs(nowMs), apps: replies };
    // `waited` is reported only if the question asked the agent to wait for a particular write.
    const waited = results.find((it) => it.waited !== undefined)?.waited;
    this.#reply(waited === undefined ? answer : { ...answer, waited });
    if (this.#unfinishedPolls === 0) this.#startPollRound(nowMs);
  }

  /** How far the subscribed apps may be behind the agent. */
  #lagMs(nowMs: number): number {
    const [leastRecentlyRead] = this.#polledApps.values();
    const polledAtMs = leastRecentlyRead?.readMs ?? nowMs;
    const streamedAtMs = this.#allAppsStream?.lastLineMs ?? nowMs;
    return Math.ceil(nowMs - Math.min(polledAtMs, streamedAtMs));
  }

  get #unfinishedPolls(): number {
    return this.#pollLimiter.activeCount + this.#pollLimiter.pendingCount;
  }

  #startPollRound(nowMs: number): void {
    for (const [app, { readMs }] of this.#polledApps) {
      const isRecent = nowMs - readMs < POLL_EVERY_MS;
      if (isRecent || this.#unfinishedPolls >= POLLED_MAX) break;
      this.#queuePoll(app);
    }
  }

  #queuePoll(app: string): void {
    this.#closeOnError(this.#pollLimiter(async () => this.#poll(app)));
  }

  async #poll(app: string): Promise<void> {
    const before = this.#polledApps.get(app);
    const readMs = monotonicMs();
    if (before === undefined) return;
    const { reply } = await this.#read(app, {});
    const wasDroppedOrReplacedMeanwhile = this.#polledApps.get(app) !== before;
    if (wasDroppedOrReplacedMeanwhile) return;
    const text = JSON.stringify(reply);
    // Reinserting the app moves it to the end of the polling order.
    this.#polledApps.delete(app);
    this.#polledApps.set(app, { readMs, text });
    if (text !== before.text) this.#reply(reply);
  }

  /** Returns an error about one app as that app's failure, but throws if the agent is unreachable. */
  async #read(app: string, wait: PolledQuestion): Promise<{ reply: AppReply<Part>; waited?: boolean | undefined }> {
    try {
      const { part, waited } = await this.#agent.read(app, { ...wait, without: this.#omittedRegion });
      return { reply: { app, part }, waited };
    } catch (thrown) {
      const error = asAppError(thrown);
      if (error.code === "agent-unreachable") throw error;
      return { reply: { app, failure: error.message } };
    }
  }

  #followAll(isWanted: boolean): void {
    this.#allAppsStream?.controller.abort();
    this.#allAppsStream = undefined;
    if (!isWanted) return;
    const stream = { controller: new AbortController(), lastLineMs: monotonicMs() };
    this.#allAppsStream = stream;
    const forwarding = this.#forwardAllApps(stream).catch((thrown: unknown) => {
      // Ignore the error of a stream that has been stopped or replaced.
      if (this.#allAppsStream === stream) throw thrown;
    });
    this.#closeOnError(forwarding);
  }

  async #forwardAllApps(stream: AllAppsStream): Promise<void> {
    for await (const reply of this.#agent.all?.(stream.controller.signal) ?? []) {
      stream.lastLineMs = monotonicMs();
      if (reply === undefined) continue;
      // Skip the apps that are polled, because updates from two sources could arrive out of order.
      const isPolled = "app" in reply && this.#polledApps.get(reply.app)?.text !== undefined;
      if (!isPolled) this.#reply(reply);
    }
    throw new Error("it ended its stream of all apps");
  }
}
