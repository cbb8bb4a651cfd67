/**
 * Emulates a link's WebSocket by polling, for an agent that accepts no more sockets. It takes the same requests, reads
 * the subscribed apps over HTTP in turn, and reports those that have changed. Changes arrive later than over a socket,
 * but the reported ages remain correct.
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
  readonly #asking = pLimit(REQUESTS_MAX);
  readonly #polling = pLimit(REQUESTS_MAX);
  /** The app that was read longest ago comes first. */
  readonly #followed = new Map<string, Polled>();
  /** Set while all apps are subscribed. `over` aborts the stream, and `heardMs` is when it last delivered a line. */
  #allAppsStream: { readonly over: AbortController; heardMs: number } | undefined;
  #without: string | undefined;
  #isClosed = false;
  readonly #idleTimer = setTimeout(
    () => this.#end("polling has stopped, so that a WebSocket can be tried again"),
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
      this.#followed.set(request.follow, { readMs: monotonicMs(), text: undefined });
      this.#closeOnError(this.#polling(async () => this.#poll(request.follow)));
    } else if ("drop" in request) this.#followed.delete(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else if ("without" in request) this.#without = request.without;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer);
    this.#allAppsStream?.over.abort();
    for (const limit of [this.#asking, this.#polling]) limit.clearQueue();
  }

  #closeOnError(work: Promise<unknown>): void {
    work.catch((thrown: unknown) => this.#end(messageOf(thrown)));
  }

  #end(reason: string): void {
    if (this.#isClosed) return;
    this.close();
    this.#events.onClosed(reason);
  }

  #reply(reply: LinkReply<Part>): void {
    if (!this.#isClosed) this.#events.onReply(reply);
  }

  /** Answers an `ask` message, and then starts a round of polls unless one is still running. */
  async #answer({ ask, apps = [], ...wait }: Question): Promise<void> {
    const reading = Promise.all(apps.map(async (app) => this.#asking(async () => this.#read(app, wait))));
    const [status, results] = await Promise.all([this.#agent.status(), reading]);
    const nowMs = monotonicMs();
    const [oldest] = this.#followed.values();
    const lagMs = Math.ceil(nowMs - Math.min(oldest?.readMs ?? nowMs, this.#allAppsStream?.heardMs ?? nowMs));
    const waited = results.find((it) => it.waited !== undefined)?.waited;
    const replies = results.map(({ reply }) => reply);
    this.#reply({
      answered: ask,
      ...status,
      lag_ms: lagMs,
      apps: replies,
      ...(waited === undefined ? {} : { waited }),
    });
    if (this.#polling.activeCount + this.#polling.pendingCount > 0) return;
    for (const [app, { readMs }] of this.#followed) {
      if (nowMs - readMs < POLL_EVERY_MS || this.#polling.activeCount + this.#polling.pendingCount >= POLLED_MAX) break;
      this.#closeOnError(this.#polling(async () => this.#poll(app)));
    }
  }

  async #poll(app: string): Promise<void> {
    const before = this.#followed.get(app);
    const readMs = monotonicMs();
    if (before === undefined) return;
    const { reply } = await this.#read(app, {});
    if (this.#followed.get(app) !== before) return; // It was dropped meanwhile.
    const text = JSON.stringify(reply);
    // Reinserting the app moves it to the end of the polling order.
    this.#followed.delete(app);
    this.#followed.set(app, { readMs, text });
    if (text !== before.text) this.#reply(reply);
  }

  /** Returns an error about one app as that app's failure, but throws if the agent is unreachable. */
  async #read(app: string, wait: PolledQuestion): Promise<{ reply: AppReply<Part>; waited?: boolean | undefined }> {
    try {
      const { part, waited } = await this.#agent.read(app, { ...wait, without: this.#without });
      return { reply: { app, part }, waited };
    } catch (thrown) {
      const error = asAppError(thrown);
      if (error.code === "agent-unreachable") throw error;
      return { reply: { app, failure: error.message } };
    }
  }

  #followAll(isAll: boolean): void {
    this.#allAppsStream?.over.abort();
    const stream = (this.#allAppsStream = isAll ? { over: new AbortController(), heardMs: monotonicMs() } : undefined);
    if (stream === undefined) return;
    const follow = async (): Promise<void> => {
      for await (const reply of this.#agent.all?.(stream.over.signal) ?? []) {
        stream.heardMs = monotonicMs();
        // Skip the apps that are polled, because updates from two sources could arrive out of order.
        const polled = reply !== undefined && "app" in reply ? this.#followed.get(reply.app) : undefined;
        if (reply !== undefined && polled?.text === undefined) this.#reply(reply);
      }
      throw new Error("it ended its stream of all apps");
    };
    this.#closeOnError(
      follow().catch((thrown: unknown) => {
        // Ignore the error of a stream that has been stopped or replaced.
        if (this.#allAppsStream === stream) throw thrown;
      }),
    );
  }
}
