/** Sends requests through a proxy at a steady rate, as its users would, and repeats none. Machines must answer with their host. */
import { once } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { messageOf } from "@patina/base";
import type { Entrance } from "./proxies.ts";

const EVERY_MS = 20;
/** A later answer is a failure. */
const ANSWER_WITHIN_MS = 25_000;
/** While so many requests are open, no further one is sent. On busy cores, more would only queue up at the test's own machines. */
const OPEN_MAX = 4;
/** Proxies close an idle connection after 30 s or more. A request that is sent on it just then fails, through no fault of theirs. */
const IDLE_MAX_MS = 5000;
/** Further failures are only counted. */
const FAILURES_KEPT_MAX = 10;

export class SteadyRequests {
  answered = 0;
  failed = 0;
  readonly failures: string[] = [];
  /** By machine, when the last request that it answered was sent, by `performance.now`. */
  readonly lastSentMs = new Map<string, number>();
  readonly #entrance: Entrance;
  readonly #onOutcome: ((text: string, sentMs: number) => void) | undefined;
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MAX_MS });
  readonly #open = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  #sent = 0;

  /**
   * `entrance` is read once for each request. `onOutcome` gets each answer's text, or `failed` with the reason, and when the
   * request was sent.
   */
  constructor(
    entrance: Entrance,
    onOutcome?: (text: string, sentMs: number) => void,
    everyMs = EVERY_MS,
    answerWithinMs = ANSWER_WITHIN_MS,
    openMax = OPEN_MAX,
  ) {
    this.#onOutcome = onOutcome;
    this.#entrance = entrance;
    this.#timer = setInterval(() => {
      if (this.#open.size >= openMax) return;
      const sending: Promise<void> = this.#send(answerWithinMs).finally(() => this.#open.delete(sending));
      this.#open.add(sending);
    }, everyMs);
  }

  /** Waits for the open requests. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
    this.#agent.destroy();
  }

  async #send(answerWithinMs: number): Promise<void> {
    const { url, headers } = this.#entrance;
    const sentMs = performance.now();
    // Proxies repeat a GET more readily than a POST.
    const method = this.#sent++ % 2 === 0 ? "GET" : "POST";
    try {
      const signal = AbortSignal.timeout(answerWithinMs);
      const sent = request(url, { method, headers, signal, agent: this.#agent }).end();
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      const body = await text(response);
      if (response.statusCode !== 200) return this.#fail(`${method}: ${response.statusCode} ${body}`, sentMs);
      this.answered++;
      this.#onOutcome?.(body, sentMs);
      this.lastSentMs.set(body, Math.max(sentMs, this.lastSentMs.get(body) ?? 0));
    } catch (thrown) {
      this.#fail(`${method}: ${messageOf(thrown)}`, sentMs);
    }
  }

  #fail(why: string, sentMs: number): void {
    this.#onOutcome?.(`failed ${why}`, sentMs);
    if (this.failed++ < FAILURES_KEPT_MAX) this.failures.push(`${new Date().toISOString()} ${why}`);
  }
}
