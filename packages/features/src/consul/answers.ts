/**
 * Answers the read requests of the Consul-compatible API, either at once (`current`) or as a blocking query. In a
 * blocking query, a client sends the index of its last response, and waits until the response changes or time runs out.
 *
 * Responses are computed from the catalog, the agent's in-memory list of machines, and are cached. A query for `web`
 * sleeps until `web` changes in the catalog, and then gets its response again. If the index is still the same, the
 * change did not affect the response's text, and the query goes back to sleep.
 */
import { EventEmitter, once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import type { Catalog } from "@patina/view";
import { AnswerCache, type CachedAnswer, type Question } from "./answer-cache.ts";
import { type OnHold, type Waiter, WaitingQueries } from "./waiting-queries.ts";

/** Changes are collected for this long, so that a deploy does not wake clients for each machine. */
const GATHER_MS = 10;
const ANY_APP = Symbol("any app");

export class Answers {
  readonly #catalog: Catalog;
  readonly #monotonicMs: () => number;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  readonly #cache: AnswerCache;
  readonly #waiting: WaitingQueries;

  constructor(catalog: Catalog, monotonicMs: () => number, onHold?: OnHold) {
    this.#waiting = new WaitingQueries(onHold);
    this.#catalog = catalog;
    this.#monotonicMs = monotonicMs;
    this.#cache = new AnswerCache(catalog, monotonicMs);
    catalog.onAppChanged((app) => {
      this.#changes.emit(changeEvent(app));
      this.#changes.emit(ANY_APP);
    });
  }

  current(question: Question): CachedAnswer {
    const app = this.#appOf(question);
    question.assertAnswerable(app);
    return this.#cache.get(question, app);
  }

  /** How far out of date the response may be, for a client that has asked about the region `dc` or about all regions. */
  ageMs({ app, version, computedMs }: CachedAnswer, dc: string | undefined): number {
    const ageMs = this.#catalog.ageMs(app, dc);
    // A response that was slow to compute may be reused although the catalog has changed.
    return version === this.#catalog.version(app) ? ageMs : ageMs + Math.ceil(this.#monotonicMs() - computedMs);
  }

  /**
   * Returns at once if the client's index is lower than the current one. Otherwise it waits for the next change or the
   * timeout, even if the client's index is higher, as it can be if it came from another router.
   */
  async blockingQuery(question: Question, index: number, waitMs: number, waiter: Waiter): Promise<CachedAnswer> {
    let answer = this.current(question);
    const initialIndex = answer.index;
    if (index < initialIndex) return answer;
    await this.#waiting.run(waitMs, waiter, async (waitEnded) => {
      while (answer.index === initialIndex && !waitEnded.aborted) {
        // A rejection only means that the wait has ended, which the loop's condition detects.
        await this.#untilOutdated(question, answer, waitEnded).catch(() => undefined);
        answer = this.current(question);
      }
    });
    return answer;
  }

  /** Waits until the timeout, for a blocking query whose response never changes. */
  async waitUntilTimeout(waitMs: number, waiter: Waiter): Promise<void> {
    await this.#waiting.run(waitMs, waiter, async (waitEnded) => once(waitEnded, "abort"));
  }

  /**
   * Finds the app for the requested service, ignoring case as Consul does. The result is not cached, because an app
   * such as `Web` may appear beside `web`, or replace it.
   */
  #appOf({ service }: Question): string | undefined {
    return service === undefined ? undefined : this.#catalog.appNamed(service);
  }

  /** A response that is slow to compute is reused for a while after a change. This ends that reuse for one app. */
  expire(app: string): void {
    this.#cache.expire(app);
  }

  /** Waits until the catalog is newer than the cached response, and the response's period of reuse is over. */
  async #untilOutdated(
    { service }: Question,
    { app, version, reuseUntilMs }: CachedAnswer,
    signal: AbortSignal,
  ): Promise<void> {
    if (version === this.#catalog.version(app))
      await once(this.#changes, service === undefined ? ANY_APP : changeEvent(service), { signal });
    await delay(Math.max(GATHER_MS, reuseUntilMs - this.#monotonicMs()), undefined, { signal });
  }
}

function changeEvent(app: string): string {
  return `app ${app.toLowerCase()}`;
}
